package remote

import (
	"testing"

	"github.com/lockd-io/lockd/lockapi/internal/async"
	"github.com/lockd-io/lockd/test/kit/require"
)

// Clients would silently fall back to a goroutine for each session.
func TestClientsFindTheAsyncVariants(t *testing.T) {
	require.True(t, async.Of(newWorld(t, 1).open(Options{}, 0)) != nil, "the backend has none")
}
