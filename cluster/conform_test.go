package cluster

import (
	"testing"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/backendtest"
	"github.com/lockd-io/lockd/test/kit"
)

// The backend contract, embedded in a follower. Package remote runs it against a leader.
//
// Its clauses are parallel subtests of one backend, which a bubble does not allow.
func TestBackendAtAFollower(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	backendtest.Run(t, func(t *testing.T) backend.Backend {
		return newRealCluster(t, 3).follower().internal()
	})
}
