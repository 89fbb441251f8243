package web

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/host"
)

func TestSpareRejectsEveryWrite(t *testing.T) {
	s := serverFor(t, &fakeNode{}, fixture{})
	s.toMembers = &host.Relay{Members: func(context.Context) []string { return []string{"10.0.0.2:7600"} }}
	for _, to := range routes() {
		method, path, _ := strings.Cut(to.action, " ")
		if method == http.MethodGet || to.action == recoverFleet || to.action == restoreBackup {
			continue
		}
		w := httptest.NewRecorder()
		r := httptest.NewRequest(method, strings.NewReplacer("{", "", "}", "").Replace(path), strings.NewReader("{}"))
		r.Header.Set("Content-Type", "application/json")
		s.Handler().ServeHTTP(w, r)
		assert.Equal(t, http.StatusServiceUnavailable, w.Code, to.action)
		assert.Contains(t, w.Body.String(), "use a member, such as 10.0.0.2:7600", to.action)
	}
}

// A node without a log relays a read to the first member that can serve it. It never relays twice,
// and never lends its own rights to a client of a policy.
func TestRelay(t *testing.T) {
	member := func(code int) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(code)
			_, _ = io.WriteString(w, r.RequestURI+" "+r.Header.Get(headerRelayed))
		}))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	members := []string{member(http.StatusServiceUnavailable), member(http.StatusOK)}
	s := serverFor(t, &fakeNode{}, fixture{})
	s.toMembers = &host.Relay{Members: func(context.Context) []string { return members }, Dial: dial.TCP}
	assert.Equal(t, "/v1/locks/a%2Fb?stale=true 1", getMounted(s, "/v1/locks/a%2Fb?stale=true").Body.String())

	s.relays.Add(relaysMax)
	assert.Equal(t, http.StatusServiceUnavailable, getMounted(s, "/v1/locks").Code)
	assert.EqualValues(t, relaysMax, s.relays.Swap(0))

	w, again := httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/locks", nil)
	again.Header.Set(headerRelayed, "1")
	s.Handler().ServeHTTP(w, again)
	assert.Equal(t, http.StatusServiceUnavailable, w.Code)

	s.service.Authorizer = accesstest.Open(t, "identities: []\n")
	assert.Equal(t, http.StatusServiceUnavailable, get(s.Handler(), "/v1/locks").Code)
}
