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
	"github.com/lockd-io/lockd/lockapi/mem"
)

const firstRun, nextRun = `{"ID":"1"}`, `{"ID":"2"}`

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
	s := delayingNode(t, b, func() { <-ctx.Done() })
	r := httptest.NewRequestWithContext(ctx, method, "http://localhost/v1/"+path, strings.NewReader(body))
	r.Header.Set("Content-Type", typeJSON)
	go s.Handler().ServeHTTP(httptest.NewRecorder(), r)
	synctest.Wait()
	return func() {
		cancel()
		synctest.Wait()
	}
}

func TestUnreportedHoldIsWithdrawn(t *testing.T) {
	for _, request := range []struct{ method, path, body string }{
		{"LOCK", "terraform/prod", firstRun},
		{"POST", "locks/prod/hold", `{"who":"anna","hold_key":"k"}`},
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
