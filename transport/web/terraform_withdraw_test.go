package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

const firstRun, nextRun = `{"ID":"1"}`, `{"ID":"2"}`

const annaWithKey = `{"who":"anna","hold_key":"k"}`

func postAsAnna(s *Server, action string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodPost, "http://localhost/v1/locks/prod/"+action, strings.NewReader(annaWithKey))
	r.Header.Set("Content-Type", typeJSON)
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, r)
	return w
}

// A delaying backend runs a hook between its first acquire and the response.
type delaying struct {
	*mem.Backend
	meanwhile func()
}

func (b *delaying) Do(ctx context.Context, c api.Command) (api.Result, error) {
	r, err := b.Backend.Do(ctx, c)
	if c.Op == api.OpAcquire && b.meanwhile != nil {
		meanwhile := b.meanwhile
		b.meanwhile = nil
		meanwhile()
	}
	return r, err
}

func delayingNode(t *testing.T, b *mem.Backend, meanwhile func()) *Server {
	t.Helper()
	s, err := newServer(&delaying{b.Another(), meanwhile}, fixture{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = closeServer(context.Background(), s) })
	return s
}

// takeUnreported executes a request through a node of its own, which does not respond. After leave,
// the client has gone, and the node has done all that it will.
func takeUnreported(t *testing.T, b *mem.Backend, method, path, body string) (leave func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	left := make(chan struct{})
	s := delayingNode(t, b, func() { <-left })
	r := httptest.NewRequestWithContext(ctx, method, "http://localhost/v1/"+path, strings.NewReader(body))
	r.Header.Set("Content-Type", typeJSON)
	go s.Handler().ServeHTTP(httptest.NewRecorder(), r)
	synctest.Wait()
	return func() {
		cancel()
		close(left)
		synctest.Wait()
	}
}

func TestUnreportedHoldIsWithdrawn(t *testing.T) {
	for _, request := range []struct{ method, path, body string }{
		{"LOCK", "terraform/prod", firstRun},
		{"POST", "locks/prod/hold", annaWithKey},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBackend(t)
			other := delayingNode(t, b, nil)
			leave := takeUnreported(t, b, request.method, request.path, request.body)
			require.Equal(t, http.StatusLocked, askForState(other, "LOCK", "prod", nextRun).Code)
			leave()
			require.Equal(t, http.StatusOK, askForState(other, "LOCK", "prod", nextRun).Code, request.path)
		})
	}
}

// A blinded backend cannot read a lock that is held.
type blinded struct{ *mem.Backend }

func (b blinded) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	view, err := b.Backend.Inspect(ctx, q)
	if len(view.Locks) > 0 && view.Locks[0].Holds > 0 {
		return backend.View{}, backend.ErrUnavailable
	}
	return view, err
}

func TestHoldThatCannotBeReadIsWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := newServer(blinded{newBackend(t)}, fixture{})
		require.NoError(t, err)
		defer closeServer(t.Context(), s)
		require.Equal(t, http.StatusGatewayTimeout, postAsAnna(s, "hold").Code)
		synctest.Wait()
		require.Equal(t, http.StatusOK, askForState(s, "LOCK", "prod", nextRun).Code)
	})
}

// The retry is refused, and then reads that a delayed attempt has taken the lock with its ID.
func TestWithdrawalSparesAHoldThatARetryHasRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const earlierRun = `{"ID":"0"}`
		b := newBackend(t)
		other := delayingNode(t, b, nil)
		askForState(other, "LOCK", "prod", earlierRun)
		var leave func()
		retried := delayingNode(t, b, func() {
			askForState(other, "UNLOCK", "prod", earlierRun)
			leave = takeUnreported(t, b, "LOCK", "terraform/prod", firstRun)
		})
		require.Equal(t, http.StatusOK, askForState(retried, "LOCK", "prod", firstRun).Code)
		leave()
		require.Equal(t, http.StatusLocked, askForState(other, "LOCK", "prod", nextRun).Code)
	})
}

// A request's hold is freed before its node reads it, and another request of its holder takes a
// new one.
func TestWithdrawalSparesAHoldThatAnotherRequestHasRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBackend(t)
		other := delayingNode(t, b, nil)
		var leave func()
		slow := delayingNode(t, b, func() {
			require.Equal(t, http.StatusOK, postAsAnna(other, "free").Code)
			leave = takeUnreported(t, b, "POST", "locks/prod/hold", annaWithKey)
		})
		w := postAsAnna(slow, "hold")
		require.Equal(t, http.StatusOK, w.Code)
		require.Contains(t, w.Body.String(), "anna")
		leave()
		require.Equal(t, http.StatusLocked, askForState(other, "LOCK", "prod", nextRun).Code)
	})
}
