package cluster

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// alter modifies every entry before a node applies it, except takeovers, which have no timestamp.
func (w *testCluster) alter(c *testNode, change func(*fsm.Entry)) {
	alter := func(log *raft.Log) {
		var e fsm.Entry
		assert.NoError(w.t, fsm.DecodeEntry(log.Data, &e))
		if e.Term != api.Term(log.Term) {
			return
		}
		change(&e)
		body := fsm.AppendEntryHeader(nil)
		for i := range e.Commands {
			body = api.AppendCommand(body, &e.Commands[i])
		}
		log.Data = fsm.SealEntry(body, e.Term, e.Now, e.Floor, e.Check, len(e.Commands))
	}
	c.stateMachine.alter.Store(&alter)
}

// diverge makes a node apply its next entry with a different timestamp. Its outcomes differ from
// then on.
func (w *testCluster) diverge(c *testNode) {
	var done atomic.Bool
	w.alter(c, func(e *fsm.Entry) {
		if !done.Swap(true) {
			e.Now += api.Instant(api.Second)
		}
	})
}

func (w *testCluster) others(than *testNode) (others []*testNode) {
	for _, c := range w.all() {
		if c != than {
			w.ready(c)
			others = append(others, c)
		}
	}
	return others
}

// A diverged leader stops. The other two nodes have seen its responses, and continue without it,
// keeping all sessions and locks. When it restarts, it applies its log correctly, finds its own
// wrong hashes there, and resumes once the other nodes have confirmed its state.
func TestDivergedLeaderStops(t *testing.T) { bubble.Test(t, testDivergedLeaderStops) }

func testDivergedLeaderStops(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	wrong := w.leader()
	others := w.others(wrong)
	p, q := w.open(others[0], time.Minute), w.open(others[1], time.Minute)
	held := w.do(others[0], p.acquire("n", 0))
	wait := q.acquire("n", api.Forever)
	w.want(others[1], wait, api.StatusQueued)
	w.diverge(wrong)
	w.do(others[0], p.acquire("m", 0))
	w.do(others[0], p.acquire("o", 0))
	w.wantStopped(wrong, failure.ErrDiverged)
	w.want(others[1], q.acquire("m", 0), api.StatusBusy)
	w.want(others[0], p.release(held.Grant), api.StatusOK)
	if r := w.do(others[1], wait); r.Status != api.StatusOK || r.Token <= held.Token {
		t.Errorf("handed over: %+v", r)
	}
	w.kill(wrong)
	w.restart(wrong)
	w.ready(wrong)
	w.want(wrong, q.acquire("m", 0), api.StatusBusy)
	for _, c := range w.all() {
		if err := c.Err(); err != nil {
			t.Errorf("%s: got %v; want no error", c.id, err)
		}
	}
}

// Two nodes disagree and the third is down, so neither serves and neither stops. The third decides
// when it returns.
func TestMismatchWithoutQuorum(t *testing.T) { bubble.Test(t, testMismatchWithoutQuorum) }

func testMismatchWithoutQuorum(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	wrong := w.leader()
	others := w.others(wrong)
	right, decides := others[0], others[1]
	p := w.open(right, time.Minute)
	w.do(right, p.acquire("n", 0))
	w.kill(decides)
	w.diverge(wrong)
	w.submit(right, p.acquire("m", 0))
	last := w.submit(right, p.acquire("o", 0))
	w.until("both to detect the mismatch", func() bool {
		if len(last.responses()) > 0 { // only a later entry carries the leader's digest of this one
			last = w.submit(right, p.acquire("o", 0))
		}
		return wrong.hasMismatch() && right.hasMismatch()
	})
	asked := []*submission{w.submit(right, p.acquire("x", 0)), w.submit(wrong, p.acquire("y", 0))}
	for _, c := range []*testNode{wrong, right} {
		if err := c.Health(); !errors.Is(err, lockapi.ErrUnavailable) {
			t.Errorf("%s: ready: %v", c.id, err)
		}
		if s, err := c.Status(context.Background()); err != nil || s.Waiting == "" {
			t.Errorf("%s: status %+v, %v", c.id, s, err)
		}
		if _, err := c.Inspect(context.Background(), backend.Query{Name: "n", Stale: true}); !errors.Is(err,
			lockapi.ErrUnavailable) {
			t.Errorf("%s: reads: %v", c.id, err)
		}
		if _, err := c.machine.Snapshot(); err == nil {
			t.Errorf("%s takes a snapshot", c.id)
		}
		if err := c.Err(); err != nil {
			t.Errorf("%s: got %v; want no error", c.id, err)
		}
	}
	for i, a := range asked {
		if got := a.responses(); len(got) > 0 {
			t.Errorf("answered command %d: %+v", i, got)
		}
	}
	w.restart(decides)
	w.wantStopped(wrong, failure.ErrDiverged)
	if got := asked[0].response(); got.err != nil || got.result.Status != api.StatusOK {
		t.Errorf("after resolution: %+v", got)
	}
	w.ready(right)
	w.ready(decides)
}

// All nodes restart with a version that applies the log differently. They agree with each other but
// not with the responses that clients received, so none serves until they run the right version
// again.
func TestAllNodesReplayDifferently(t *testing.T) { bubble.Test(t, testAllNodesReplayDifferently) }

func testAllNodesReplayDifferently(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	p := w.open(w.leader(), time.Minute)
	w.do(w.leader(), p.acquire("n", 0))
	all := w.all()
	for _, c := range all {
		w.kill(c)
	}
	w.prepare = w.diverge
	for _, c := range all {
		w.restart(c)
	}
	w.prepare = nil
	w.until("all to detect the mismatch", func() bool {
		return all[0].hasMismatch() && all[1].hasMismatch() && all[2].hasMismatch()
	})
	asked := w.submit(all[0], p.acquire("m", 0))
	for range 3 {
		for _, c := range all {
			for _, other := range all {
				if c != other {
					w.until(other.id+" to answer", func() bool {
						said, err := c.askVoter(t.Context(), other.id, c.machine.Facts().Chain)
						if said.Witness {
							t.Errorf("%s says %+v", other.id, said)
						}
						return err == nil
					})
				}
			}
			if !c.hasMismatch() || c.Err() != nil {
				t.Errorf("%s: mismatch: %v, %v", c.id, c.hasMismatch(), c.Err())
			}
		}
	}
	if got := asked.responses(); len(got) > 0 {
		t.Errorf("answered %+v", got)
	}
	for _, c := range all {
		w.kill(c)
	}
	for _, c := range all {
		w.restart(c)
	}
	for _, c := range all {
		w.ready(c)
	}
	w.want(all[0], p.acquire("n", 0), api.StatusBusy)
}

// The only voter cannot confirm its own state, so a diverged non-voter must not put it in doubt.
func TestDivergedNonVoterStopsAlone(t *testing.T) { bubble.Test(t, testDivergedNonVoterStopsAlone) }

func testDivergedNonVoterStopsAlone(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	voter := w.leader()
	wrong := w.add("d")
	w.mustChange(voter, admin.MemberChange{Action: admin.AddMember, ID: "d", Address: wrong.address, NonVoter: true})
	w.ready(wrong)
	p := w.open(voter, time.Minute)
	w.diverge(wrong)
	for _, name := range []string{"m", "n", "o"} {
		w.do(voter, p.acquire(name, 0))
	}
	w.wantStopped(wrong, failure.ErrDiverged)
	if d := voter.machine.Mismatch(); d != nil {
		t.Fatalf("the voter has a mismatch: %v", d.Why)
	}
	w.grants(voter)
}

// A node has a different label for a session. No outcome reveals that, but the state digest does.
func TestSilentDifference(t *testing.T) { bubble.Test(t, testSilentDifference) }

func testSilentDifference(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	wrong := w.leader()
	right := w.others(wrong)[0]
	w.alter(wrong, func(e *fsm.Entry) {
		for i := range e.Commands {
			if e.Commands[i].Op == api.OpOpen {
				e.Commands[i].Label = "other"
			}
		}
	})
	p := w.open(right, time.Minute)
	w.until("it to stop", func() bool {
		ctx := w.ctx()
		// an entry that advances time
		if _, err := right.Do(ctx, api.Command{Op: api.OpRead, Nonce: backend.NewNonce()}); err != nil {
			t.Error(err)
		}
		return wrong.Err() != nil
	})
	w.wantStopped(wrong, failure.ErrDiverged)
	w.want(right, p.acquire("n", 0), api.StatusOK)
}

func (n *Node) hasMismatch() bool { return n.machine.Mismatch() != nil }
