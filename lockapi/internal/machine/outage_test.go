package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

type unconfirmed struct{}

func (unconfirmed) Fresh(time.Duration) bool { return false }

//fault:backend-expires-live-session
func TestSessionLastsWhileItsClientWaitsForTheStore(t *testing.T) {
	const ttl = time.Hour
	now := ttl
	var mu Mutex
	m := New(&mu, func() time.Duration { return now }, func() {})
	defer m.Run(false)
	opened, _ := m.Apply(api.Command{
		Op: api.OpOpen, TTL: api.Duration(ttl), Nonce: backend.NewNonce(), Secret: api.Secret{1},
	})
	id := opened.Result.Session
	sessions := map[api.SessionID]unconfirmed{id: {}}
	eventsAfter := func(d time.Duration) []api.Outcome {
		mu.Lock()
		defer mu.Unlock()
		now += d
		_, events := m.Apply()
		return events
	}
	for range 5 {
		err := LockFresh(t.Context(), m, sessions, id, func(unconfirmed) error { return backend.ErrUnavailable })
		require.ErrorIs(t, err, backend.ErrUnavailable)
		require.Empty(t, eventsAfter(ttl/2))
	}
	require.Len(t, eventsAfter(ttl/2), 1, "it must expire once its client is silent")
}
