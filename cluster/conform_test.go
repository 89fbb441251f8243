package cluster

import (
	"testing"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/backendtest"
	"github.com/lockd-io/lockd/test/kit"
)

// The backend contract, on a cluster of one node.
func TestBackend(t *testing.T) {
	kit.Large(t)
	backendtest.Run(t, func(t *testing.T) backend.Backend {
		return newTestCluster(t, 1, nil).leader().internal()
	})
}

// The backend contract, on a follower.
func TestBackendAtAFollower(t *testing.T) {
	kit.Large(t)
	backendtest.Run(t, func(t *testing.T) backend.Backend {
		return newTestCluster(t, 3, nil).follower().internal()
	})
}
