//go:build external

package etcd

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// Idle reports whether a backend has forgotten all names and queue keys.
func Idle(b backend.Backend) bool {
	own := b.(*Backend)
	own.mu.Lock()
	defer own.mu.Unlock()
	return len(own.names)+len(own.keys)+len(own.acquires)+len(own.waits)+len(own.grants)+len(own.holds)+len(own.calls) == 0
}

// Opening a URL needs no server, even with a user.
func TestOpenDoesNotConnect(t *testing.T) {
	b, err := backend.Open(context.Background(), "etcd://user:password@127.0.0.1:1")
	require.NoError(t, err)
	assert.NoError(t, b.Close())
}
