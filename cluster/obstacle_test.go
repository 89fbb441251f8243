package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// awaitObstacle waits until a node's obstacle contains text, or until it has none if text is "".
func (w *testCluster) awaitObstacle(c *testNode, text string) {
	w.t.Helper()
	w.until("node "+c.id+" to name the obstacle "+text, func() bool {
		s, err := c.Status(w.t.Context())
		return err == nil && strings.Contains(s.Obstacle, text) && (s.Obstacle == "") == (text == "")
	})
}

func TestEveryNodeNamesItsObstacle(t *testing.T) { bubble.Test(t, testEveryNodeNamesItsObstacle) }

func testEveryNodeNamesItsObstacle(t *testing.T) {
	w := newAwaitingCluster(t, 3)
	nodes := w.all()
	awaitAll := func(text string) {
		for _, c := range nodes {
			w.awaitObstacle(c, text)
		}
	}
	awaitAll(errAwaitsBackup.Error())
	_, err := nodes[0].RestoreSnapshot(t.Context(), nil, admin.Restore{NoBackup: true, LongestTTL: 20 * time.Second})
	require.NoError(t, err)
	awaitAll(errRecovering.Error())
	awaitAll("")
	w.kill(nodes[1])
	w.kill(nodes[2])
	w.awaitObstacle(nodes[0], "no leader is known")
}
