package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/bubble"
)

// The command that waited was withdrawn before it reached the leader. The cluster is idle, and no
// client comes to a node that is not ready.
//
//fault:unready-node-sends-nothing
func TestUnreadyNodeLooksForACommit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3, nil)
		n := w.follower()
		time.Sleep(commitWaitMax)
		n.commitWaitStart.Store(&commitWaitStart{after: n.commitMark()})
		require.ErrorContains(t, n.Health(), "without any commit")
		time.Sleep(time.Second)
		require.NoError(t, n.Health())
	})
}
