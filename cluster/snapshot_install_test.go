package cluster

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// One voter is down, and another takes longer than a lease to install a snapshot. The leader must
// stay the leader.
func TestLeaderStaysWhileAFollowerInstallsASnapshot(t *testing.T) {
	bubble.Test(t, testLeaderStaysWhileAFollowerInstallsASnapshot)
}

func testLeaderStaysWhileAFollowerInstallsASnapshot(t *testing.T) {
	w, leader, behind, p := newLaggingCluster(t)
	require.NoError(t, leader.raft.Snapshot().Error())
	installs, over := make(chan struct{}, 10), make(chan struct{})
	hold := func() {
		installs <- struct{}{}
		<-over
	}
	behind.stateMachine.onRestore.Store(&hold)
	release := sync.OnceFunc(func() { close(over) })
	defer release()
	w.partition()
	w.until("a snapshot to be restored", func() bool { return len(installs) > 0 })

	for _, c := range w.all() {
		if c != leader && c != behind {
			w.kill(c)
		}
	}
	proposer, down := leader.leadership.Current().Proposer, time.Now()
	a := w.submit(leader, p.acquire("n", 0))
	w.until("two leases to pass", func() bool { return time.Since(down) > 2*leader.cfg.HeartbeatTimeout })
	if len(a.responses()) != 0 {
		t.Errorf("committed by one node: %+v", a.responses())
	}
	release()
	a.wantOK()
	if leader.leadership.Current().Proposer != proposer {
		t.Error("it did not lead all the time")
	}
	if len(installs) != 1 {
		t.Errorf("sent %d times", len(installs))
	}
}

// newLaggingCluster returns a cluster with a partitioned follower, which is so far behind that it
// needs the leader's next snapshot, and a session.
func newLaggingCluster(t *testing.T) (w *testCluster, leader, behind *testNode, p *testSession) {
	w = newTestCluster(t, 3, func(c *Config) { c.TrailingLogs = 1 })
	leader, behind = w.leaderAndFollower()
	p = w.open(leader, time.Minute)
	w.partition(behind)
	for range 20 {
		w.do(leader, p.next(api.Command{Op: api.OpRelease, Grant: 1 << 40}))
	}
	return w, leader, behind, p
}
