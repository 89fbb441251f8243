package scenarios

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit"
)

// resendAll simulates delayed duplicates: it resends all of a client's commands to every node, in
// reverse order.
func (a *client) resendAll() {
	a.s.t.Helper()
	for i := len(a.sent) - 1; i >= 0; i-- {
		for _, n := range a.s.nodes {
			a.s.send(n, a.sent[i])
		}
	}
}

// After each operation, all of a client's earlier commands are resent through every node, out of
// order and across leader changes. Another client checks that the duplicates have no effect: a
// release does not end a later hold, a failed try does not succeed once the lock is free, a
// withdrawn acquire is not queued, and a closed session gets no locks.
func TestResentCommandsHaveNoEffect(t *testing.T) {
	s := newScenario(t)
	at := func(i int) *node { return s.nodes[i%len(s.nodes)] }
	a, b := s.newClient(at(0), waitTimeout), s.newClient(at(1), waitTimeout)
	look := func(names ...string) {
		t.Helper()
		for i, name := range names {
			b.inspect(at(i), name)
		}
	}
	held := b.try(at(1), "y")
	first := a.try(at(0), "x")
	a.resendAll()
	if r := a.try(at(1), "y"); r.Status != api.StatusBusy {
		t.Errorf("a try of what is held: %+v", r)
	}
	b.release(at(2), "y", held.Grant)
	a.resendAll() // including the try, now that the lock is free
	look("x", "y")
	if r := b.try(at(2), "y"); r.Status != api.StatusOK {
		t.Errorf("a name that was released: %+v", r)
	}
	s.transferLeadership()
	a.release(at(2), "x", first.Grant)
	second := a.try(at(0), "x")
	a.resendAll() // including the release
	look("x", "y")
	if second.Status != api.StatusOK || second.Token <= first.Token {
		t.Errorf("%+v, after %+v", second, first)
	}
	w := a.wait(at(1), "y")
	a.resendAll()
	w.abandon(at(2))
	a.resendAll()
	if v := b.inspect(at(0), "y"); len(v.Waiters) != 0 {
		t.Errorf("a withdrawn acquire is in the queue: %+v", v.Waiters)
	}
	s.transferLeadership()
	a.closeSession(at(1))
	a.resendAll() // its Open creates a new, unused session
	look("x", "y")
	for i, name := range []string{"x", "z"} {
		if r := b.try(at(i), name); r.Status != api.StatusOK {
			t.Errorf("%q, after the other session was closed: %+v", name, r)
		}
	}
	s.judge()
}

// An acquire is delayed at one node until another has acknowledged its withdrawal.
func TestAbandonOvertakesAcquire(t *testing.T) {
	s := newScenario(t)
	a, b := s.newClient(s.nodes[0], waitTimeout), s.newClient(s.nodes[1], waitTimeout)
	for i, from := range s.nodes {
		c := a.acquireCommand("x", api.Forever) // it is not sent yet
		w := &queuedAcquire{a: a, op: a.call(from, acquireOp("x", api.Forever)), seq: c.Seq}
		w.abandon(s.nodes[(i+1)%3])
		if i == 1 {
			s.transferLeadership()
		}
		if r := s.send(from, c); r.Status != api.StatusAbandoned && r.Status != api.StatusOldSeq {
			t.Errorf("the late acquire: %+v", r)
		}
		g := b.try(s.nodes[2], "x")
		if g.Status != api.StatusOK {
			t.Errorf("an abandoned acquire holds the name: %+v", g)
		}
		b.release(s.nodes[2], "x", g.Grant)
	}
	s.judge()
}

// A session expires while duplicates of its Open and of an acquire are delayed. The session that
// the Open then creates has a different ID and holds nothing.
func TestLateCommandsOfAnExpiredSession(t *testing.T) {
	kit.Large(t)
	s := newScenario(t)
	b, a := s.newClient(s.nodes[1], waitTimeout), s.newClient(s.nodes[0], 5*time.Second) // until b waits
	if r := a.try(s.nodes[0], "x"); r.Status != api.StatusOK {
		t.Fatalf("got %+v; want StatusOK", r)
	}
	last := a.acquireCommand("y", api.Forever)
	a.sent = append(a.sent, last)
	w := b.wait(s.nodes[1], "x")
	b.release(s.nodes[2], "x", w.awaitGrant(s.nodes[2]).Grant)
	lost := a.call(s.nodes[0], acquireOp("y", api.Forever))
	a.granted(lost, s.send(s.nodes[2], last))
	a.resendAll() // its Open last
	a.resendAll()
	if r := s.send(s.nodes[1], a.sent[0]); r.Status != api.StatusOK || r.Session <= a.id {
		t.Errorf("its Open, again: %+v; session %d was there", r, a.id)
	}
	for _, name := range []string{"x", "y"} {
		if r := b.try(s.nodes[0], name); r.Status != api.StatusOK {
			t.Errorf("%q: got %+v; want StatusOK", name, r)
		}
	}
	if n := lost.Code; n != history.NoSession {
		t.Errorf("the acquire of a dead session: %q", n)
	}
	s.judge()
}
