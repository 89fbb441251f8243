package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport"
)

// queueAt opens a session that waits for the lock "n". It is attached as an embedded client is.
func (w *testCluster) queueAt(at *testNode) *testSession {
	p := w.open(at, time.Hour)
	_, err := at.Attach(w.t.Context(), p.attachment(1))
	require.NoError(w.t, err)
	w.want(at, p.acquire("n", api.Forever), api.StatusQueued)
	return p
}

// awaitWaiters waits until the lock "n" has that many connected and disconnected waiters.
func (w *testCluster) awaitWaiters(at *testNode, connected, disconnected int) {
	w.t.Helper()
	w.until("the waiters to be marked", func() bool {
		count := make(map[bool]int)
		for _, waiter := range at.machine.View().Lock("n").Waiters {
			count[waiter.Disconnected]++
		}
		return count[false] == connected && count[true] == disconnected
	})
}

// A supervisor restarts a job that has died with its node. The tick must not find its slot claimed.
func TestDeadNodesRunClaimsNothing(t *testing.T) { bubble.Test(t, testDeadNodesRunClaimsNothing) }

func testDeadNodesRunClaimsNothing(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	lives, dies := w.leaderAndFollower()
	tick := func(p *testSession) api.Command {
		c := p.acquire("n", 0)
		c.Job = &api.JobReport{Name: "n", Tick: &api.Tick{
			Schedule: api.Schedule{Expression: "@yearly", TZ: "UTC", Window: api.JobIntervalMax},
			At:       api.WallTime(time.Now().UnixNano()),
		}}
		return c
	}
	first, restart := w.open(dies, time.Hour), w.open(lives, time.Hour)
	_, err := dies.Attach(t.Context(), first.attachment(1))
	require.NoError(t, err)
	w.want(dies, tick(first), api.StatusOK)
	w.want(lives, tick(restart), api.StatusNotDue)
	w.kill(dies)
	w.until("the claim to end", func() bool { return w.do(lives, tick(restart)).Status == api.StatusBusy })
}

// A node dies with an embedded waiter and a sessionless one.
func TestDeadNodesWaitersAreSkipped(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"leader", "follower"} {
		bubble.Run(t, role, func(t *testing.T) {
			w := newTestCluster(t, 3, nil)
			dies, lives := w.leaderAndFollower()
			if role == "follower" {
				dies, lives = lives, dies
			}
			holder := w.open(lives, time.Hour)
			held := w.do(lives, holder.acquire("n", 0))
			w.queueAt(dies)
			a := w.agentAt(dies)
			go func() { _, _ = a.Acquire(t.Context(), sessionless("n", time.Hour)) }()
			w.awaitWaiters(lives, 2, 0)
			next := w.queueAt(lives)
			w.kill(dies)
			w.awaitWaiters(lives, 1, 2)
			w.want(lives, holder.release(held.Grant), api.StatusOK)
			w.until("the live waiter to get the lock", func() bool {
				holders := lives.machine.View().Lock("n").Holders
				return len(holders) == 1 && holders[0].Session == next.id
			})
		})
	}
}

// No leader sees this node without a stream.
func TestRestartedNodeReportsItsOldWaiters(t *testing.T) {
	bubble.Test(t, testRestartedNodeReportsItsOldWaiters)
}

func testRestartedNodeReportsItsOldWaiters(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	only := w.leader()
	w.do(only, w.open(only, time.Hour).acquire("n", 0))
	w.queueAt(only)
	w.kill(only)
	w.restart(only)
	w.queueAt(only)
	w.awaitWaiters(only, 1, 1)
}

// The waiter sends nothing: its node undoes each report.
func TestUnreachableNodesWaitersReturn(t *testing.T) {
	bubble.Test(t, testUnreachableNodesWaitersReturn)
}

func testUnreachableNodesWaitersReturn(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	w.do(leader, w.open(leader, time.Hour).acquire("n", 0))
	w.queueAt(follower)
	for range 2 {
		w.blockStreams(transport.KindForward, true)
		w.awaitWaiters(leader, 0, 1)
		w.blockStreams(transport.KindForward, false)
		w.awaitWaiters(leader, 1, 0)
	}
}

// A leader has no stream to itself, but must not report its own waiters.
func TestLeaderCountsItselfAsLive(t *testing.T) { bubble.Test(t, testLeaderCountsItselfAsLive) }

func testLeaderCountsItselfAsLive(t *testing.T) {
	only := newTestCluster(t, 1, nil).leader()
	own := incarnationOf(only.incarnation.attachNonce().Lo)
	require.Contains(t, only.liveNodes().nodes, own.node, "the leader's own sessions count as dead")
}

// The leader decodes other nodes' nonces, so all builds must agree on the layout.
func TestAttachNonceNamesItsIncarnation(t *testing.T) {
	want := incarnation{node: hashNodeID("123456789"), boot: 0x1234} // the CRC-32 is cbf43926
	require.Equal(t, want, incarnationOf(0xcbf439_1234_ffffff))
	require.Equal(t, want, incarnationOf(want.attachNonce().Lo))
}
