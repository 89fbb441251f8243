//go:build root

package system

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

// TestMoveBetweenBackends follows "Move to another backend" in docs/guide/backends.md, between
// every two backends at the same time: stop, wait, switch. Each has been used before, so none
// passes only because it starts from the clock.
func TestMoveBetweenBackends(t *testing.T) {
	t.Parallel()
	const pause = 2 * time.Second
	urls := []string{
		"lockd://" + startCluster(t).endpoints(), "local://" + t.TempDir(), "mem://move",
		"redis://" + redistest.Start(t, false).Address + "/0",
	}
	old := make(map[string]lockapi.Token)
	for _, url := range urls {
		old[url] = max(drawToken(t, url), drawBlocks(t, url))
	}
	time.Sleep(pause)
	for _, to := range urls {
		token := drawToken(t, to)
		assert.Less(t, api.Token(token), api.TokenExact, to)
		for from, last := range old {
			assert.Greater(t, token, last, "from %s to %s", from, to)
		}
	}
}

func drawToken(t *testing.T, url string) lockapi.Token {
	client, err := lockapi.Open(t.Context(), url, lockapi.Options{})
	require.NoError(t, err)
	grant, err := client.Mutex("fenced").Acquire(t.Context())
	require.NoError(t, err)
	require.NoError(t, client.Close(t.Context()))
	return grant.Token
}

// drawBlocks takes the counter as far ahead of the clock as cached locks can, and returns the last
// token. It returns 0 for a backend without caching.
func drawBlocks(t *testing.T, url string) (last lockapi.Token) {
	b, err := backend.Open(t.Context(), url)
	require.NoError(t, err)
	defer b.Close()
	if !b.Capabilities().Caching {
		return 0
	}
	opened, err := b.Do(t.Context(), api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour,
	})
	require.NoError(t, err)
	for seq := api.Seq(1); seq <= 64; seq++ {
		block, err := b.Do(t.Context(), api.Command{
			Op: api.OpAcquire, Session: opened.Session, Seq: seq, Mark: seq, Cache: api.BlockMax,
			Specs: []api.LockSpec{backend.Exclusive(fmt.Sprint("cached/", seq))},
		})
		require.NoError(t, err)
		require.NotZero(t, block.BlockSize(), "%s: %+v", url, block)
		last = lockapi.Token(block.Token) + lockapi.Token(block.BlockSize()) - 1
	}
	return last
}
