package resp

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// To a Redis client, every key below a prefix lock is taken, with a TTL that makes it retry. It can
// still renew and release what it held before.
func TestKeysBelowAPrefixLock(t *testing.T) {
	b := newBackend(t)
	_, address := serveBackend(t, b, options{})
	c := dial(t, address)
	native, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	defer native.Close(t.Context())

	c.want("SET lock:a mine NX", "+OK")
	pending := native.Prefix("lock:").AcquireAsync(t.Context())
	kit.WaitFor(t, "the prefix is awaited", func() bool { return c.ask("GET lock:b") == `"lockd prefix=lock:"` })
	c.want("SET lock:b mine NX", "null")
	c.want("PTTL lock:b", ":1000")
	c.want("SET other mine NX", "+OK")
	c.want("PEXPIRE lock:a 600000", ":1")
	c.want("DEL lock:a", ":1")
	freeze, err := pending.Result()
	require.NoError(t, err)
	c.want("SET lock:a mine NX", "null")
	require.NoError(t, freeze.Release(t.Context()))
	c.want("SET lock:a mine NX", "+OK")
}
