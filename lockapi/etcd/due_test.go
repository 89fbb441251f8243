package etcd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// A hold is due to end, but the timer has not fired. Its owner's next acquire is not a reentry, and
// needs a key.
func TestAcquireWhileHoldIsDue(t *testing.T) {
	s := newStore()
	b := s.open(t)
	mutex := join(t, b, lockapi.Options{TTL: time.Hour}).Mutex("x").WithReentrantOwner("worker")
	first := storetest.Hold(t, mutex)
	b.mu.Lock()
	for grant, a := range b.grants {
		b.machine.State.Lose(a.session.id, grant)
	}
	b.mu.Unlock()
	second := storetest.Hold(t, mutex)
	require.Greater(t, second.Token, first.Token, "the token did not rise")
	_, err := s.client(t).Mutex("x").TryAcquire(t.Context())
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "another process's try")
}
