//go:build root

package system

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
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
		old[url] = drawToken(t, url)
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
