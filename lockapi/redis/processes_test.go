//go:build external

package redis_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

func TestProcesses(t *testing.T) {
	t.Run("server", func(t *testing.T) { storetest.Contend(t, startServer(t).url()) })
	t.Run("redlock", func(t *testing.T) { storetest.Contend(t, urlOf(startServers(t, 3))) })
	t.Run("cluster", func(t *testing.T) { storetest.Contend(t, startCluster(t)+"&prefix={locks}:") })
}

// If another process holds one name, none of the others is set, even briefly after the response.
func TestAllOrNothing(t *testing.T) {
	s := startServer(t)
	u, other := storetest.User(t, s.url(), lockapi.Options{}), storetest.User(t, s.url(), lockapi.Options{})
	ctx := storetest.Context(t)
	_, err := other.Mutex("b").Acquire(ctx)
	require.NoError(t, err)
	_, err = u.All(lockapi.Exclusive("a"), lockapi.Exclusive("b"), lockapi.Exclusive("c")).TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "one is held")
	if n := s.client.Exists(ctx, "a", "c").Val(); n != 0 {
		t.Errorf("%d of the free names were set", n)
	}
}
