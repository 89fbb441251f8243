package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// connect attaches the session as a client's connection does, and returns what ends it.
func (p *testSession) connect(at *testNode) (disconnect func()) {
	attached := make(chan error, 1)
	ignore := func(*api.Outcome) bool { return true }
	disconnect = at.internal().Subscribe(p.attachment(1), ignore, func(err error) { attached <- err })
	require.NoError(p.w.t, <-attached)
	return disconnect
}

// One waiter's connection ends, and another has moved to a second connection before its first one
// ends. Across a leader change, the lock goes to the one that moved, and then to the one that
// returned, ahead of a later one.
func TestDisconnectedWaiterIsSkipped(t *testing.T) {
	bubble.Test(t, testDisconnectedWaiterIsSkipped)
}

func testDisconnectedWaiterIsSkipped(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	open := func() *testSession { return w.open(leader, time.Hour) }
	holder, killed, moved, last := open(), open(), open(), open()
	kill, leave := killed.connect(follower), moved.connect(follower)
	held := w.do(leader, holder.acquire("n", 0))
	for _, p := range []*testSession{killed, moved, last} {
		w.want(leader, p.acquire("n", api.Forever), api.StatusQueued)
	}
	moved.connect(follower)
	leave()
	kill()
	lock := func() api.LockView { return follower.machine.View().Lock("n") }
	w.until("the waiter to be disconnected", func() bool {
		return len(lock().Waiters) == 3 && lock().Waiters[0].Disconnected
	})
	w.kill(leader)

	w.want(follower, holder.release(held.Grant), api.StatusOK)
	holds := func(p *testSession) func() bool {
		return func() bool { return len(lock().Holders) == 1 && lock().Holders[0].Session == p.id }
	}
	w.until("the waiter that moved to get the lock", holds(moved))
	killed.connect(follower)
	w.want(follower, moved.next(api.Command{Op: api.OpClose}), api.StatusOK)
	w.until("the waiter that returned to get the lock", holds(killed))
}

// During an election, a client's attach at the node that it leaves can be applied after its attach
// at the next one. The report about the old connection then counts, and must be undone.
func TestDelayedAttachDoesNotDisconnect(t *testing.T) {
	bubble.Test(t, testDelayedAttachDoesNotDisconnect)
}

func testDelayedAttachDoesNotDisconnect(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	holder, waiter := w.open(leader, time.Hour), w.open(leader, time.Hour)
	held := w.do(leader, holder.acquire("n", 0))
	w.want(leader, waiter.acquire("n", api.Forever), api.StatusQueued)
	waiter.connect(leader)
	leave := waiter.connect(follower)
	before := w.do(leader, api.Command{Op: api.OpRead, Nonce: api.Nonce{Lo: 1}}).Index
	leave()
	w.until("the report", func() bool { return leader.machine.AppliedIndex() > before })
	w.want(leader, holder.release(held.Grant), api.StatusOK)
	w.until("the waiter to get the lock", func() bool { return leader.machine.View().Lock("n").Holds == 1 })
}
