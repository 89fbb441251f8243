package remote

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/internal/async"
)

// Clients would silently fall back to a goroutine for each session.
func TestClientsFindTheAsyncVariants(t *testing.T) {
	require.True(t, async.Of(newWorld(t, 1).open(Options{}, 0)) != nil, "the backend has none")
}
