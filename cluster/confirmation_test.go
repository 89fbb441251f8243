package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/bubble"
)

func (w *testCluster) isCurrent(c *testNode) bool { return c.internal().Confirmation(w.ctx()).Current }

// However rarely it is asked, an idle node is current.
func TestIdleStateIsCurrent(t *testing.T) {
	for name, size := range map[string]int{"alone": 1, "three": 3} {
		t.Run(name, func(t *testing.T) { bubble.Test(t, func(t *testing.T) { testIdleStateIsCurrent(t, size) }) })
	}
}

func testIdleStateIsCurrent(t *testing.T, size int) {
	w := newTestCluster(t, size, nil)
	for _, c := range w.all() {
		w.ready(c)
	}
	for _, pause := range []time.Duration{0, time.Second, 20 * time.Second} {
		time.Sleep(pause)
		for _, c := range w.all() {
			require.True(t, w.isCurrent(c), "%s after %v", c.cfg.ID, pause)
		}
	}
}

//fault:old-state-looks-current
func TestPartitionedStateIsNotCurrent(t *testing.T) {
	for name, choose := range map[string]func(*testCluster) *testNode{
		"leader": (*testCluster).leader, "follower": (*testCluster).follower,
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newTestCluster(t, 3, nil)
				c := choose(w)
				w.ready(c)
				time.Sleep(2 * confirmTimeout)
				w.partition(c) // it still knows a leader
				cut := time.Now()
				for range 3 {
					got := c.internal().Confirmation(w.ctx())
					require.False(t, got.Current)
					require.WithinRange(t, got.At, cut.Add(-time.Minute), cut)
					time.Sleep(time.Second)
				}
				w.partition()
				w.until("a new confirmation", func() bool { return w.isCurrent(c) })
			})
		})
	}
}

func TestRestartedStateIsNotCurrent(t *testing.T) { bubble.Test(t, testRestartedStateIsNotCurrent) }

func testRestartedStateIsNotCurrent(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	w.leader()
	all := w.all()
	for _, c := range all {
		w.kill(c)
	}
	w.restart(all[0])
	time.Sleep(2 * confirmTimeout)
	require.Zero(t, all[0].internal().Confirmation(w.ctx()))
	w.restart(all[1])
	w.until("a confirmation", func() bool { return w.isCurrent(all[0]) })
}

// A follower that cannot store entries still hears from its leader.
func TestLaggingStateIsNotCurrent(t *testing.T) { bubble.Test(t, testLaggingStateIsNotCurrent) }

func testLaggingStateIsNotCurrent(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	w.ready(follower)
	time.Sleep(2 * confirmTimeout)
	follower.disk.Lock()
	w.open(leader, time.Minute)
	current := w.isCurrent(follower)
	follower.disk.Unlock()
	require.False(t, current)
	w.until("it to catch up", func() bool { return w.isCurrent(follower) })
}

//fault:unrestored-state-looks-current
func TestStateThatAwaitsABackupIsNotCurrent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newAwaitingCluster(t, 1)
		c := w.all()[0]
		_, err := c.readThroughLog(w.ctx())
		require.NoError(t, err)
		require.Zero(t, c.internal().Confirmation(w.ctx()))
	})
}
