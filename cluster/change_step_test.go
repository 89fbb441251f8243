package cluster

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// takeStep has the leader take a step of a change. It may have to wait until the founder has made its last change.
func (w *testCluster) takeStep(q peers.Request) {
	w.t.Helper()
	w.until("a step", func() bool {
		verdict := w.leader().takeStep(w.t.Context(), q)
		if verdict.Code == peers.RefusedStep {
			w.t.Fatal(verdict.Reason)
		}
		return verdict == peers.Refusal{}
	})
}

// Between the steps of its removal, a node was elected again.
func TestLeaderHandsOverAgain(t *testing.T) {
	w := newTestCluster(t, 3, longHeartbeat)
	leader := w.leader()
	q := peers.Request{Change: fsm.Nonce{Hi: 1}, Step: &planner.Step{Do: planner.Remove, ID: leader.id}}
	w.takeStep(q)
	w.wantStoppedBecause(leader, "was removed")
}

// A step that would lose the majority now is refused if it is the first. A later one waits until others are back.
func TestHalfDoneChangeWaits(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, c := w.leaderAndFollower()
	w.kill(c)
	w.until("the leader to miss it", func() bool { n, _ := leader.memberNodes().Find(c.id); return !n.Alive })
	rest := slices.DeleteFunc(w.all(), func(n *testNode) bool { return n == leader })[0]
	q := peers.Request{Kind: peers.RequestChange, Change: fsm.Nonce{Hi: 1}, Step: &planner.Step{Do: planner.Demote, ID: rest.id}}
	if err := leader.haveTaken(t.Context(), q, true, func(string) {}); !errors.Is(err, backend.ErrRefused) || !leader.isVoter(rest.id) {
		t.Errorf("the first step: %v", err)
	}
	done, waits := make(chan error, 1), make(chan string, 99)
	ctx, cancel := w.context()
	defer cancel()
	go func() { done <- leader.haveTaken(ctx, q, false, func(text string) { waits <- text }) }()
	for !strings.Contains(<-waits, "no majority") { // there may be an election first
	}
	w.restart(c)
	if err := <-done; err != nil || w.leader().isVoter(rest.id) {
		t.Errorf("a later step: %v", err)
	}
}

// A member gets the entries in rounds. It is caught up after a short one, or when it lacks nothing.
func TestCaughtUp(t *testing.T) {
	const short = time.Second
	var r rounds
	for i, look := range []struct {
		applied, last fsm.Index
		at            time.Duration
		want          bool
	}{
		{0, 5000, 0, false},
		{4999, 6000, time.Second, false}, // 1,001 are missing, and one of the first round
		{5000, 7000, 5 * time.Second, false},
		{6999, 7100, 5*time.Second + short, false},
		{7000, 7200, 6*time.Second + 1, false}, // that round was too long
		{7200, 7300, 6*time.Second + short, true},
		{7300, 7300, time.Hour, true},
	} {
		if got := r.caughtUp("a", look.applied, look.last, look.at, short); got != look.want {
			t.Errorf("look %d: %t", i, got)
		}
	}
}
