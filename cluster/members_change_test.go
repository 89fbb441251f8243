package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport"
)

// A change that waits for a node that has not been started does not block other membership changes.
func TestWaitingChangeDoesNotBlockOthers(t *testing.T) {
	bubble.Test(t, testWaitingChangeDoesNotBlockOthers)
}

func testWaitingChangeDoesNotBlockOthers(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	ctx, cancel := context.WithCancel(t.Context())
	waits, done := make(chan string, 9), make(chan error, 1)
	go func() {
		done <- w.leader().ChangeMembers(ctx, admin.MemberChange{Action: admin.AddMember, ID: "d",
			Address: w.host.Address()}, func(text string) { waits <- text })
	}()
	for !strings.Contains(<-waits, "to respond at") {
	}
	demoted := w.follower()
	w.mustChange(w.follower(), admin.MemberChange{Action: admin.DemoteMember, ID: demoted.id})
	w.mustChange(w.leader(), admin.MemberChange{Action: admin.PromoteMember, ID: demoted.id})
	cancel()
	if err := <-done; !errors.Is(err, backend.ErrRefused) || !strings.Contains(err.Error(), "nothing was changed") {
		t.Errorf("got %v; want ErrRefused that says that nothing was changed", err)
	}
}

// A member that has moved is removed while its new address is about to be committed.
func TestMoveOfARemovedMember(t *testing.T) { bubble.Test(t, testMoveOfARemovedMember) }

func testMoveOfARemovedMember(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	moved := w.follower()
	at, _ := w.leader().members.Member(moved.id)
	w.mustChange(w.leader(), admin.MemberChange{Action: admin.RemoveMember, ID: moved.id})
	q := peers.Request{
		Change: api.Nonce{Hi: 1}, Step: &planner.Step{
			Action: planner.Move, ID: at.ID, Instance: at.Instance, Address: w.host.Address(),
		},
	}
	w.until("the leader to answer", func() bool {
		refusal := w.leader().members.ExecuteStep(t.Context(), q)
		return refusal.Code != peers.RefusedNotLeader && refusal.Code != peers.RefusedUnavailable
	})
	if _, back := w.leader().members.Member(moved.id); back {
		t.Error("it has its vote again")
	}
}

// A non-voter moves. It remains a non-voter, with a new server address.
func TestNonVoterMoves(t *testing.T) { bubble.Test(t, testNonVoterMoves) }

func testNonVoterMoves(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	moved := w.follower()
	w.mustChange(w.leader(), admin.MemberChange{Action: admin.DemoteMember, ID: moved.id})
	before, _ := w.leader().members.Member(moved.id)
	to := w.host.Address()
	w.executeStep(peers.Request{
		Change: api.Nonce{Hi: 1}, Step: &planner.Step{
			Action: planner.Move, ID: moved.id, Instance: before.Instance, Address: to,
		},
	})
	if at, _ := w.leader().members.Member(moved.id); at.Voter || at.Address != to || at.Move != before.Move+1 {
		t.Errorf("%+v, and was %+v", at, before)
	}
}

// The leader's responses to the first step of a change are lost. The outcome is unknown, so the
// error must not claim that nothing was changed.
func TestStepWithUnknownOutcome(t *testing.T) { bubble.Test(t, testStepWithUnknownOutcome) }

func testStepWithUnknownOutcome(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	asked := w.follower()
	w.blockStreams(transport.KindControl, true)
	ctx, cancel := w.context()
	defer cancel()
	q := peers.Request{
		Kind: peers.RequestChange, Change: api.Nonce{Hi: 1}, Step: &planner.Step{Action: planner.Demote, ID: asked.id},
	}
	err := asked.members.RequestStep(ctx, q, true, func(text string) {
		if strings.Contains(text, "waiting for leader ") {
			cancel()
		}
	})
	assert.ErrorIs(t, err, lockapi.ErrUnknown)
}

// A leader that was deposed without knowing it has a stale configuration. It must not report a new
// member as removed, which would stop that member permanently.
func TestDeposedLeaderReportsNoRemoval(t *testing.T) {
	bubble.Test(t, testDeposedLeaderReportsNoRemoval)
}

func testDeposedLeaderReportsNoRemoval(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	stranger := member.Ref{ID: "new"}
	w.until("a leader with a majority says so", func() bool {
		return w.leader().members.ConfirmMember(t.Context(), stranger).Final()
	})
	leader := w.leader()
	w.partition(leader)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond) // any timeout will do, since there is no quorum
	defer cancel()
	if refusal := leader.members.ConfirmMember(ctx, stranger); refusal.Final() {
		t.Errorf("a leader without one says %+v", refusal)
	}
}

// A node removes itself and the leader's response is lost. From then on the leader talks only to
// members.
func TestRemovedWithoutAResponse(t *testing.T) { bubble.Test(t, testRemovedWithoutAResponse) }

func testRemovedWithoutAResponse(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	gone := w.follower()
	defer gone.members.DeferExit()()
	q := peers.Request{
		Kind: peers.RequestChange, Change: api.Nonce{Hi: 1}, Step: &planner.Step{Action: planner.Remove, ID: gone.id},
	}
	w.executeStep(q)
	assert.NoError(t, gone.members.RequestStep(w.ctx(), q, true, func(string) {}))
}

// executeStep runs one step of a change on the leader. It may have to wait for the bootstrap node's
// last change.
func (w *testCluster) executeStep(q peers.Request) {
	w.t.Helper()
	w.until("a step", func() bool {
		refusal := w.leader().members.ExecuteStep(w.t.Context(), q)
		if refusal.Code == peers.RefusedInvalidStep {
			w.t.Fatalf("got %v; want a valid step", refusal.Reason)
		}
		return refusal == peers.Refusal{}
	})
}

// A node is reelected between the steps of its removal.
func TestReelectedLeaderTransfersAgain(t *testing.T) {
	bubble.Test(t, testReelectedLeaderTransfersAgain)
}

func testReelectedLeaderTransfersAgain(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader := w.leader()
	q := peers.Request{Change: api.Nonce{Hi: 1}, Step: &planner.Step{Action: planner.Remove, ID: leader.id}}
	w.executeStep(q)
	w.wantStoppedBecause(leader, "was removed")
}

// A step that would lose quorum is rejected if it is the first. A later step waits for the other
// nodes to return.
func TestHalfDoneChangeWaits(t *testing.T) { bubble.Test(t, testHalfDoneChangeWaits) }

func testHalfDoneChangeWaits(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, c := w.leaderAndFollower()
	w.kill(c)
	w.until("the leader to miss it", func() bool { n, _ := leader.members.Nodes().Find(c.id); return !n.Alive })
	rest := slices.DeleteFunc(w.all(), func(n *testNode) bool { return n == leader })[0]
	q := peers.Request{
		Kind: peers.RequestChange, Change: api.Nonce{Hi: 1}, Step: &planner.Step{Action: planner.Demote, ID: rest.id},
	}
	if err := leader.members.RequestStep(t.Context(), q, true, func(string) {}); !errors.Is(err, backend.ErrRefused) ||
		!leader.isVoter(rest.id) {
		t.Errorf("the first step: %v", err)
	}
	done, waits := make(chan error, 1), make(chan string, 99)
	go func() { done <- leader.members.RequestStep(w.ctx(), q, false, func(text string) { waits <- text }) }()
	for !strings.Contains(<-waits, "not a quorum") { // there may be an election first
	}
	w.restart(c)
	if err := <-done; err != nil || w.leader().isVoter(rest.id) {
		t.Errorf("a later step: %v", err)
	}
}

// A node with a new ID gets a dead member's address. Both are members until the dead one is
// removed, and the new one's responses never count for the dead one.
func TestJoinAtADeadMembersAddress(t *testing.T) { bubble.Test(t, testJoinAtADeadMembersAddress) }

func testJoinAtADeadMembersAddress(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, dead := w.leaderAndFollower()
	w.kill(dead)
	delete(w.nodes, dead.id)
	added := &testNode{id: "d", address: dead.address}
	w.nodes["d"], w.expect = added, 0
	w.restart(added)
	join := admin.MemberChange{Action: admin.AddMember, ID: "d", Address: added.address, NonVoter: true}
	w.mustChange(leader, join)
	w.ready(added)
	for _, at := range []*testNode{leader, added} {
		w.until("the new node to be alive", func() bool {
			node, _ := at.members.Nodes().Find("d")
			return node.Alive
		})
		old, known := at.members.Nodes().Find(dead.id)
		require.True(t, known, "the dead member is unknown or alive")
		require.False(t, old.Alive, "the dead member is unknown or alive")
		for _, h := range at.internal().MembersHealth(w.ctx()) {
			require.True(t, h.ID != dead.id || !h.Responded, "the dead member has responded")
		}
	}
	w.mustChange(added, admin.MemberChange{Action: admin.ReplaceMember, Old: dead.id, ID: "d", Address: added.address})
	require.True(t, leader.isVoter("d"), "the member was not replaced")
	require.Len(t, leader.members.Members(), 3, "the member was not replaced")
	w.grants(added)
}

// Several callers promote one node while the log grows. All succeed, even one that comes last.
func TestConcurrentPromotions(t *testing.T) { bubble.Test(t, testConcurrentPromotions) }

func testConcurrentPromotions(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	added := w.add("d")
	leader, follower := w.leaderAndFollower()
	w.mustChange(leader, admin.MemberChange{Action: admin.AddMember, ID: "d", Address: added.address, NonVoter: true})
	ctx, stop := context.WithCancel(w.ctx())
	var load, callers sync.WaitGroup
	defer load.Wait()
	defer stop()
	load.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) { // far more often than a node pings
			_, _ = leader.readThroughLog(ctx)
		}
	})
	promote := admin.MemberChange{Action: admin.PromoteMember, ID: "d"}
	for _, at := range []*testNode{leader, follower, leader} {
		callers.Go(func() { assert.NoError(t, at.ChangeMembers(ctx, promote, func(string) {})) })
	}
	callers.Wait()
	assert.NoError(t, follower.ChangeMembers(ctx, promote, func(string) {}))
	require.True(t, leader.isVoter("d"), "the node is not a voter")
}
