package machine

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm"
)

// A node whose outcomes differ from the leader's keeps applying entries but withholds responses.
//
//fault:divergence-ignored
func TestMachineComparesTheChain(t *testing.T) {
	m := newTestMachine(t)
	m.run(fsm.Check{}, openCommand(1))
	right := m.Facts().Chain
	m.run(right, openCommand(2))
	m.run(right, openCommand(3)) // an older entry is checked too
	m.run(fsm.Check{Index: 1 << 30, Hash: 1})
	if d := m.Mismatch(); d != nil {
		t.Fatalf("got %v; want no mismatch", d.Why)
	}
	m.SetProposing(true)
	answered := len(m.responded)
	right.Hash++
	if _, refused := m.run(right, openCommand(4)).(error); !refused || m.Mismatch() == nil || m.failure != nil {
		t.Errorf("refused %v, mismatch %v, failure %v", refused, m.Mismatch(), m.failure)
	}
	m.run(fsm.Check{}, openCommand(5))
	if len(m.responded) != answered || m.Facts().Applied != 6 {
		t.Errorf("answered %v, applied %d", m.responded[answered:], m.Facts().Applied)
	}
	if _, err := m.Snapshot(); err == nil {
		t.Error("takes a snapshot")
	}
}

// A response from the leader that differs from the local one is a mismatch too. Callers waiting for
// the entry get an unknown outcome.
func TestDifferentResponseFromTheLeader(t *testing.T) {
	m := newTestMachine(t)
	m.appliedErr = errors.New("the leader answered something else")
	m.run(fsm.Check{}, openCommand(1))
	if d := m.Mismatch(); d == nil || !errors.Is(d.Why, m.appliedErr) || m.failure != nil {
		t.Fatalf("mismatch %v, failure %v", d, m.failure)
	}
	if len(m.responded) != 1 || !errors.Is(m.responded[0], m.appliedErr) {
		t.Errorf("answered %v", m.responded)
	}
}

// A voterGroup is a set of machines that poll each other without a network.
type voterGroup struct {
	t     *testing.T
	nodes map[string]*testMachine
	down  map[string]bool
}

func newVoterGroup(t *testing.T, ids ...string) *voterGroup {
	j := &voterGroup{t, make(map[string]*testMachine), make(map[string]bool)}
	for _, id := range ids {
		j.nodes[id] = newTestMachine(t)
	}
	return j
}

// run applies an entry on all nodes, and a different one on those in wrong.
func (j *voterGroup) run(check fsm.Check, n uint64, wrong ...string) {
	for id, m := range j.nodes {
		command := openCommand(n)
		if slices.Contains(wrong, id) {
			command.TTL++
			command.Nonce.Hi++
		}
		m.run(check, command)
	}
}

// round lets every node with a mismatch poll once.
func (j *voterGroup) round() {
	ids := slices.Sorted(maps.Keys(j.nodes))
	for _, self := range ids {
		m := j.nodes[self]
		if m.Mismatch() == nil || m.failure != nil || j.down[self] {
			continue
		}
		var questions sync.WaitGroup
		m.decide(m.ask(context.Background(), Voters{
			Self: self, IDs: func() []string { return ids },
			Ask: func(_ context.Context, voter string, own fsm.Check) (Statement, error) {
				if j.down[voter] || j.nodes[voter].failure != nil {
					return Statement{}, errors.New("down")
				}
				return j.nodes[voter].Compare(self, true, own), nil
			},
		}, &questions))
		questions.Wait()
	}
}

// want checks which nodes have stopped and which have a mismatch.
func (j *voterGroup) want(what string, stopped, mismatch []string) {
	j.t.Helper()
	for id, m := range j.nodes {
		if got := errors.Is(m.failure, failure.ErrDiverged); got != slices.Contains(stopped, id) {
			j.t.Errorf("%s: %s: failure %v", what, id, m.failure)
		}
		if got := m.failure == nil && m.Mismatch() != nil; got != slices.Contains(mismatch, id) {
			j.t.Errorf("%s: %s: mismatch %+v", what, id, m.Mismatch())
		}
	}
}

func TestQuorumDecides(t *testing.T) {
	j := newVoterGroup(t, "a", "b", "c")
	j.run(fsm.Check{}, 1, "a")
	j.run(j.nodes["a"].Facts().Chain, 2) // a leads
	j.want("after a wrong check", nil, []string{"b", "c"})
	j.down["a"], j.down["c"] = true, true
	j.round()
	j.want("alone", nil, []string{"b", "c"})
	j.down["a"] = false
	j.round()
	j.round()
	j.want("one against one", nil, []string{"a", "b", "c"})
	j.down["c"] = false
	j.round()
	j.want("with a majority", []string{"a"}, nil)
	for _, id := range []string{"b", "c"} {
		m := j.nodes[id]
		if m.restored != 1 || m.responded[len(m.responded)-1] != nil {
			t.Errorf("%s: %d times answered from the state, %v", id, m.restored, m.responded)
		}
		select {
		case <-m.SnapshotDue:
		default:
			t.Errorf("%s wants no snapshot", id)
		}
	}
}

// With an even number of voters, half are not a quorum, either for or against a node.
func TestQuorumResult(t *testing.T) {
	names := func(n int) []string { return make([]string, n) }
	for _, c := range []struct {
		voters, agree, contrary, witnesses int
		want                               quorumResult
	}{
		{4, 2, 2, 2, undecided}, {4, 1, 3, 1, diverged}, {4, 3, 1, 3, confirmed}, {4, 3, 1, 2, undecided},
		{4, 4, 0, 2, unwitnessed},
		{2, 1, 1, 1, undecided}, {2, 2, 0, 2, confirmed}, {3, 1, 1, 1, undecided}, {3, 1, 2, 0, diverged},
		{1, 1, 0, 1, unwitnessed},
		{0, 0, 0, 0, undecided},
	} {
		counted := tally{voters: c.voters, agree: names(c.agree), disagree: names(c.contrary), witnesses: c.witnesses}
		if got := counted.result(); got != c.want {
			t.Errorf("%+v: got %d; want %d", c, got, c.want)
		}
	}
}

// A node replays entries 1 and 2 from its log at startup, and gets entry 3 from a leader. The last
// two carry hashes that differ from its own. Agreement on the first disputed entry says nothing
// about the second, and the node is not a witness for the first, which it only replayed.
func TestSecondMismatch(t *testing.T) {
	m := newTestMachine(t)
	m.SetLogged(2)
	m.run(fsm.Check{}, openCommand(1))
	m.run(fsm.Check{Index: 1, Hash: 7}, openCommand(2))
	if d := m.Mismatch(); d == nil || d.witness {
		t.Fatalf("it was there when its log was committed: %+v", d)
	}
	m.run(fsm.Check{Index: 2, Hash: 7}, openCommand(3))
	if d := m.Mismatch(); d.witness {
		t.Errorf("it was there at one of the entries, and counts for both: %+v", d)
	}
	if m.resolve(2) {
		t.Error("an agreement about the first entry has resolved both mismatches")
	}
	if !m.resolve(3) {
		t.Error("an agreement about both entries has not resolved the mismatches")
	}
}

// A lagging node that has not applied the disputed entry supports neither side.
func TestNodeThatIsBehindDoesNotDecide(t *testing.T) {
	j := newVoterGroup(t, "a", "b", "c")
	j.run(fsm.Check{}, 1)
	behind := j.nodes["c"]
	delete(j.nodes, "c")
	j.run(fsm.Check{}, 2, "a")
	j.run(j.nodes["a"].Facts().Chain, 3)
	j.nodes["c"] = behind
	j.round()
	j.want("before", nil, []string{"a", "b"})
	if j.nodes["a"].resolve(1) {
		t.Error("a majority that agrees about an earlier entry has resolved the mismatch")
	}
	for n := range uint64(2) {
		behind.run(fsm.Check{}, openCommand(n+2))
	}
	j.round()
	j.want("after", []string{"a"}, nil)
}

// All nodes restarted with a version that applies the log differently. They agree with each other
// but not with the responses that clients received, so they do not serve. Node c was down when the
// disputed hash was committed, and fetches it only now, which proves nothing about those responses.
//
//fault:replay-is-a-witness
func TestAgreementAgainstTheLog(t *testing.T) {
	for _, logged := range []uint64{10, 0} {
		j := newVoterGroup(t, "a", "b", "c")
		j.nodes["a"].SetLogged(10)
		j.nodes["b"].SetLogged(10)
		j.nodes["c"].SetLogged(logged)
		j.run(fsm.Check{}, 1)
		j.run(fsm.Check{Index: 1, Hash: 7}, 2)
		j.round()
		j.want("all agree", nil, []string{"a", "b", "c"})
	}
}

// As above, but b is still replaying its log. It has no mismatch only because it has not reached
// the disputed hash.
func TestNodeThatIsReplayingIsNoWitness(t *testing.T) {
	j := newVoterGroup(t, "a", "b", "c")
	j.nodes["a"].SetLogged(10)
	j.nodes["b"].SetLogged(10)
	j.run(fsm.Check{}, 1)
	for _, id := range []string{"a", "c"} {
		j.nodes[id].run(fsm.Check{Index: 1, Hash: 7}, openCommand(2))
	}
	j.round()
	j.want("b is behind", nil, []string{"a", "c"})
}

// Only a had the wrong hash in its log at startup, so no quorum has accepted it.
func TestQuorumOfWitnesses(t *testing.T) {
	j := newVoterGroup(t, "a", "b", "c")
	j.nodes["a"].SetLogged(10)
	j.run(fsm.Check{}, 1)
	j.run(fsm.Check{Index: 1, Hash: 7}, 2)
	j.round()
	j.want("with two witnesses", nil, nil)
}

// A diverged leader was stopped, and the next one has written correct hashes to the log. Nodes can
// then replay the log, even if all of them restart.
func TestLogWithAWrongCheck(t *testing.T) {
	j := newVoterGroup(t, "a", "b", "c")
	for _, m := range j.nodes {
		m.SetLogged(10)
	}
	j.run(fsm.Check{}, 1)
	j.run(fsm.Check{Index: 1, Hash: 7}, 2)
	j.run(j.nodes["b"].Facts().Chain, 3)
	j.round()
	j.want("after a right check", nil, nil)
}

// A sole voter that contradicts its own log has no other node to ask.
func TestSingleVoterMismatch(t *testing.T) {
	j := newVoterGroup(t, "a")
	j.run(fsm.Check{}, 1)
	j.run(fsm.Check{Index: 1, Hash: 7}, 2)
	j.round()
	j.want("alone", nil, []string{"a"})
}

// A snapshot installed during a mismatch may repair the state. The other nodes must confirm it
// before this node serves again.
func TestSnapshotDuringAMismatch(t *testing.T) {
	j := newVoterGroup(t, "a", "b", "c")
	j.run(fsm.Check{}, 1, "a")
	j.run(j.nodes["b"].Facts().Chain, 2)
	j.want("before", nil, []string{"a"})
	j.nodes["a"].installSnapshotOf(j.nodes["b"])
	if j.nodes["a"].restored > 0 {
		t.Error("responds from an unconfirmed state")
	}
	j.want("installed", nil, []string{"a"})
	j.round()
	j.want("confirmed", nil, nil)
}

// A node that has installed a diverged leader's snapshot has diverged too.
func TestSnapshotOfADivergedLeader(t *testing.T) {
	j := newVoterGroup(t, "a", "b", "c", "d", "e")
	j.run(fsm.Check{}, 1, "a")
	j.nodes["b"] = newTestMachine(t)
	j.nodes["b"].installSnapshotOf(j.nodes["a"])
	j.run(j.nodes["a"].Facts().Chain, 2)
	j.want("after a wrong check", nil, []string{"c", "d", "e"})
	for range 2 {
		j.round()
	}
	j.want("after resolution", []string{"a", "b"}, nil)
}
