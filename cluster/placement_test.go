package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/placement"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// awaitReports waits until a node knows every voter's links and write time, and could transfer
// leadership to each.
func (w *testCluster) awaitReports(at *testNode) {
	w.until("all reports", func() bool {
		reports, others := at.prober.Reports(), len(w.all())-1
		for _, c := range w.all() {
			if r := reports[c.id]; len(r.Links) < others || int64(r.Write) != c.writeTime.Load() {
				return false
			}
		}
		return len(at.members.Successors()) == others
	})
}

// A leader's disk becomes slow. Leadership moves, but not during a membership change. The next
// leader's disk does the same, so the move is undone, and every voter learns of the backoff.
func TestSlowDiskDoesNotLead(t *testing.T) { bubble.Test(t, testSlowDiskDoesNotLead) }

func testSlowDiskDoesNotLead(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	first := w.leader()
	w.awaitReports(first)
	if _, taken := first.members.Lock.Acquire(api.Nonce{Hi: 1}, "a change", first.now()); !taken {
		t.Fatal("there is a change already")
	}
	first.writeTime.Store(int64(time.Second))
	time.Sleep(5 * wait.Beat)
	assert.Zero(t, first.Metrics().Placements, "transfers during a change")
	first.members.Lock.Release(false, first.now())
	second := w.successorOf(first)
	first.writeTime.Store(0)
	w.awaitReports(second)
	second.writeTime.Store(int64(time.Second))
	w.successorOf(second)
	for _, c := range w.all() {
		w.until("a strike", func() bool { return c.prober.LastMove().Strikes > 0 })
	}
}

// The successor is the best-placed voter, although its ID sorts last.
func TestTransferPicksTheBestPlaced(t *testing.T) { bubble.Test(t, testTransferPicksTheBestPlaced) }

func testTransferPicksTheBestPlaced(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader := w.leader()
	w.awaitReports(leader)
	successors := leader.members.Successors()
	w.nodes[successors[0].ID].writeTime.Store(int64(time.Second))
	w.awaitReports(leader)
	require.NoError(t, leader.Transfer(w.ctx()))
	assert.Equal(t, successors[1].ID, w.successorOf(leader).id, "the successor")
	assert.Equal(t, placement.Requested, leader.prober.LastMove().Reason, "the reason")

	again := admin.MemberChange{Action: admin.TransferLeadership, ID: successors[1].ID}
	require.NoError(t, leader.ChangeMembers(w.ctx(), again, func(string) {}))
	assert.Equal(t, successors[1].ID, w.leader().id, "the leader")
}

func TestPreferredVoterLeads(t *testing.T) { bubble.Test(t, testPreferredVoterLeads) }

func testPreferredVoterLeads(t *testing.T) {
	w := newTestCluster(t, 3, func(c *Config) {
		if c.ID == "c" {
			c.LeaderPriority = 1
		}
	})
	w.until("c to lead", func() bool { return w.leader().id == "c" })
}

// A leader's disk blocks Raft's main loop for good. It still transfers its leadership, and then
// sends its clients' commands to the successor.
func TestBlockedLeaderStepsAside(t *testing.T) { bubble.Test(t, testBlockedLeaderStepsAside) }

func testBlockedLeaderStepsAside(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	blocked := w.leader()
	session := w.open(blocked, time.Hour)
	w.awaitReports(blocked)
	blocked.disk.Lock()
	defer blocked.disk.Unlock()
	acquire := w.submit(blocked, session.acquire("a", 0))
	w.until("the write to block", blocked.writing.Load)
	blocked.writeTime.Store(int64(time.Second))
	w.until("a response", func() bool { return len(acquire.responses()) > 0 })
	w.want(blocked, session.acquire("b", 0), api.StatusOK)
}

// A leader whose disk blocks Raft's main loop is asked to transfer, twice, as when it stops. Raft
// never reports the result, and still considers this node the leader.
func TestBlockedLeaderTransfersOnRequest(t *testing.T) {
	bubble.Test(t, testBlockedLeaderTransfersOnRequest)
}

func testBlockedLeaderTransfersOnRequest(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	blocked := w.leader()
	session := w.open(blocked, time.Hour)
	w.awaitReports(blocked)
	blocked.disk.Lock()
	defer blocked.disk.Unlock()
	w.submit(blocked, session.acquire("a", 0))
	w.until("the write to block", blocked.writing.Load)
	blocked.stopping.Store(true) // no automatic transfer
	blocked.writeTime.Store(int64(time.Second))
	ctx := w.ctx()
	require.NoError(t, blocked.Transfer(ctx))
	require.NoError(t, ctx.Err())
	move := blocked.prober.LastMove().Number
	require.NoError(t, blocked.Transfer(ctx))
	assert.Equal(t, move, blocked.prober.LastMove().Number, "the last move")
}

// An operator drains the preferred voter, and then restarts the next leader.
func TestRespiteOutlastsTheNextTransfer(t *testing.T) {
	bubble.Test(t, testRespiteOutlastsTheNextTransfer)
}

func testRespiteOutlastsTheNextTransfer(t *testing.T) {
	w := newTestCluster(t, 3, func(c *Config) {
		if c.ID == "c" {
			c.LeaderPriority = 1
		}
	})
	w.until("c to lead", func() bool { return w.leader().id == "c" })
	preferred := w.leader()
	w.awaitReports(preferred)
	require.NoError(t, preferred.Transfer(w.ctx()))
	second := w.successorOf(preferred)
	w.awaitReports(second)
	w.until("c's report", func() bool { return second.prober.Reports()["c"].Resting })
	require.NoError(t, second.Transfer(w.ctx()))
	require.NotSame(t, preferred, w.successorOf(second), "the drained voter leads again")
}

// The better-placed voter is never seen to catch up, so the transfer fails.
//
//fault:congested-leader-stays
func TestCongestedLeaderMakesWay(t *testing.T) { bubble.Test(t, testCongestedLeaderMakesWay) }

func testCongestedLeaderMakesWay(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	old := w.leader()
	slow := placement.Link{RoundTrip: time.Second}
	view := &placement.View{
		Leader: old.id, Voters: []placement.Voter{{ID: old.id}, {ID: "x"}, {ID: "y"}},
		Reports: placement.Reports{
			old.id: {Links: map[string]placement.Link{"x": slow, "y": slow}},
			"x":    {Links: map[string]placement.Link{"y": {}}},
			"y":    {},
		},
	}
	old.moveLeader(w.ctx(), view, "x", placement.Faster)
	require.EqualValues(t, 1, old.Metrics().Stalls)
	w.successorOf(old)
}
