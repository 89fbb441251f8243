package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport"
)

// A step keeps others out however long it takes. So does a change that is half done, for a while between two steps.
func TestTurns(t *testing.T) {
	var c turns
	take := func(change uint64, now time.Duration, want bool) {
		t.Helper()
		if other, taken := c.take(fsm.Nonce{Hi: change}, map[uint64]string{1: "one", 2: "two"}[change], now); taken != want || !want && other != "one" {
			t.Errorf("at %v: %q, %t", now, other, taken)
		}
	}
	take(1, 0, true)
	take(2, time.Hour, false) // the step is still under way
	take(1, time.Hour, true)  // it was asked for again
	c.end(false, time.Hour)
	take(2, 2*time.Hour, false)
	c.end(false, 2*time.Hour)
	take(2, 2*time.Hour, true)
	c.end(false, 2*time.Hour)
	take(1, 2*time.Hour, true)
	c.end(true, 2*time.Hour)
	take(2, 2*time.Hour+keptFor/2, false) // its next step will come
	take(2, 2*time.Hour+keptFor, true)    // its node was lost
}

// Whoever waits for a node that nobody has started yet keeps nobody else from changing the members.
func TestWaitingChangeBlocksNobody(t *testing.T) {
	w := newTestCluster(t, 3, longHeartbeat)
	ctx, cancel := context.WithCancel(t.Context())
	waits, done := make(chan string, 9), make(chan error, 1)
	go func() {
		done <- w.leader().ChangeMembers(ctx, admin.MemberChange{Action: admin.AddMember, ID: "d", Address: clustertest.Address(t)}, func(text string) { waits <- text })
	}()
	for !strings.Contains(<-waits, "answers") {
	}
	demoted := w.follower()
	w.mustChange(w.follower(), admin.MemberChange{Action: admin.DemoteMember, ID: demoted.id})
	w.mustChange(w.leader(), admin.MemberChange{Action: admin.PromoteMember, ID: demoted.id})
	cancel()
	if err := <-done; !errors.Is(err, backend.ErrRefused) || !strings.Contains(err.Error(), "nothing was changed") {
		t.Error(err)
	}
}

// A member that has moved is removed while its new address is about to be committed.
func TestMoveOfARemovedMember(t *testing.T) {
	w := newTestCluster(t, 3, longHeartbeat)
	moved := w.follower()
	at, _ := w.leader().member(moved.id)
	w.mustChange(w.leader(), admin.MemberChange{Action: admin.RemoveMember, ID: moved.id})
	q := peers.Request{Change: fsm.Nonce{Hi: 1}, Step: &planner.Step{Do: planner.Move, ID: at.ID, Instance: at.Instance, Address: clustertest.Address(t)}}
	w.until("the leader to answer", func() bool {
		verdict := w.leader().takeStep(t.Context(), q)
		return verdict.Code != peers.RefusedNotLeader && verdict.Code != peers.RefusedNow
	})
	if _, back := w.leader().member(moved.id); back {
		t.Error("it has its vote again")
	}
}

// A member without a vote moves. At its new address it has none either, and its place there is another one than before.
func TestMoveOfAMemberWithoutAVote(t *testing.T) {
	w := newTestCluster(t, 3, longHeartbeat)
	moved := w.follower()
	w.mustChange(w.leader(), admin.MemberChange{Action: admin.DemoteMember, ID: moved.id})
	before, _ := w.leader().member(moved.id)
	to := clustertest.Address(t)
	w.takeStep(peers.Request{Change: fsm.Nonce{Hi: 1}, Step: &planner.Step{Do: planner.Move, ID: moved.id, Instance: before.Instance, Address: to}})
	if at, _ := w.leader().member(moved.id); at.Voter || at.Address != to || at.Move != before.Move+1 {
		t.Errorf("%+v, and was %+v", at, before)
	}
}

// The leader is asked for the first step of a change, and its answers are lost. Nobody knows whether it has taken the step, so the operator is not
// told that nothing was changed.
func TestStepThatMayBeTaken(t *testing.T) {
	w := newTestCluster(t, 3, longHeartbeat)
	asked := w.follower()
	w.blockStreams(transport.KindControl, true)
	ctx, cancel := w.context()
	defer cancel()
	q := peers.Request{Kind: peers.RequestChange, Change: fsm.Nonce{Hi: 1}, Step: &planner.Step{Do: planner.Demote, ID: asked.id}}
	err := asked.haveTaken(ctx, q, true, func(text string) {
		if strings.Contains(text, "does not answer") {
			cancel()
		}
	})
	if !errors.Is(err, lockapi.ErrUnknown) {
		t.Error(err)
	}
}

// A leader that was deposed without knowing it has old members. It must not tell a new one that it was removed, since that one would stop for good.
func TestDeposedLeaderRemovesNobody(t *testing.T) {
	w := newTestCluster(t, 3, longHeartbeat)
	stranger := member.Ref{ID: "new"}
	w.until("a leader with a majority says so", func() bool { return w.leader().tellRemoved(t.Context(), stranger).Final() })
	leader := w.leader()
	w.partition(leader)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond) // however long it is, there is no majority
	defer cancel()
	if verdict := leader.tellRemoved(ctx, stranger); verdict.Final() {
		t.Errorf("a leader without one says %+v", verdict)
	}
}

// A node removes itself, and the answer of the leader is lost: from then on that one only talks with members.
func TestRemovedWithoutAnAnswer(t *testing.T) {
	w := newTestCluster(t, 3, longHeartbeat)
	gone := w.follower()
	defer gone.answerThenLeave()()
	q := peers.Request{Kind: peers.RequestChange, Change: fsm.Nonce{Hi: 1}, Step: &planner.Step{Do: planner.Remove, ID: gone.id}}
	w.takeStep(q)
	ctx, cancel := w.context()
	defer cancel()
	if err := gone.haveTaken(ctx, q, true, func(string) {}); err != nil {
		t.Error(err)
	}
}
