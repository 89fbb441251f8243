package fence_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/fence"
)

func byPath(r *http.Request) string { return r.URL.Path }

// serve sends a request with these headers, and returns the status and the body.
func serve(h http.Handler, path string, tokens ...string) (int, string) {
	r := httptest.NewRequest(http.MethodPut, path, nil)
	for _, token := range tokens {
		r.Header.Add(fence.Header, token)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// A request with a lower token than one before, for the same resource, does not reach the service.
func TestHandler(t *testing.T) {
	calls := 0
	h := fence.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls++ }), byPath)
	for i, step := range []struct {
		path   string
		tokens []string
		want   int
	}{
		{"/a", []string{"7"}, 200},
		{"/a", []string{"7"}, 200},
		{"/a", []string{"6"}, 412},
		{"/b", []string{"6"}, 200},
		{"/a", []string{"9"}, 200},
		{"/a", []string{"7"}, 412},
		{"/a", nil, 400},
		{"/a", []string{"9", "10"}, 400},
		{"/a", []string{"x"}, 400},
		{"/a", []string{"0"}, 400},
		{"/a", []string{"9223372036854775808"}, 400},
		{"/a", []string{"9"}, 200},
	} {
		before := calls
		code, body := serve(h, step.path, step.tokens...)
		if code != step.want || (calls > before) != (code == 200) {
			t.Errorf("step %d: %d %s (%d calls)", i, code, body, calls-before)
		}
	}
	if _, body := serve(h, "/a", "8"); !strings.Contains(body, "8") || !strings.Contains(body, "9") {
		t.Errorf("the refusal does not have both tokens: %s", body)
	}
}

// A request with a higher token waits for the running ones, which could otherwise write after it.
func TestHandlerWaitsForLowerTokens(t *testing.T) {
	var highest atomic.Uint64
	h := fence.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		token, err := fence.TokenOf(r.Header)
		assert.NoError(t, err)
		highest.Store(uint64(token))
		for range 10 {
			runtime.Gosched()
			if now := highest.Load(); now != uint64(token) {
				t.Errorf("token %d and %d at the same time", token, now)
			}
		}
	}), byPath)
	var last atomic.Uint64
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for range 200 {
				if code, body := serve(h, "/", fmt.Sprint(last.Add(1)/3+1)); code != 200 && code != 412 {
					t.Errorf("got %d %s; want 200 or 412", code, body)
				}
			}
		})
	}
	clients.Wait()
}

func TestSetToken(t *testing.T) {
	h := http.Header{}
	fence.SetToken(h, 1)
	fence.SetToken(h, 1<<62+1)
	if got, err := fence.TokenOf(h); got != lockapi.Token(1<<62+1) || err != nil {
		t.Errorf("got %d, %v; want the token that was set", got, err)
	}
}
