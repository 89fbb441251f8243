//go:build external

package differential

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRule shows that a comparison can fail: it gives the two servers different keys.
func TestRule(t *testing.T) {
	c := start(t, 1)
	get, ping := input{commands: []command{{"GET", "k"}}}, input{commands: []command{{"PING"}}}
	refused := input{commands: []command{{"KEYS", "*a*"}}}
	changes := []command{{"SET", "k", "w", "KEEPTTL"}, {"PERSIST", "k"}, {"EXPIRE", "k", "900000"}, {"DEL", "k"}}
	for _, change := range changes {
		c.clear()
		c.check(input{commands: []command{{"SET", "k", "v", "EX", "100000"}}})
		require.Empty(t, c.check(get).refusal)
		require.NotEmpty(t, c.check(refused).refusal)
		c.lockd.inspectors[0].inspect(change)
		require.Contains(t, c.compare(refused).difference, "keys after", change)
		require.Contains(t, c.compare(ping).difference, "lockd's keys", change)
	}
	require.Contains(t, c.compare(get).difference, `lockd: [$-1]`)
}
