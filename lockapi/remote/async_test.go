package remote

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/internal/async"
)

// Clients would silently fall back to a goroutine for each session.
func TestClientsFindTheAsyncVariants(t *testing.T) {
	require.NotNil(t, async.Of(newWorld(t, 1).open(Options{}, 0)), "the backend has none")
}
