package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// TestEndedInPieces: a session that has ended is unknown immediately, and gets nothing that becomes
// free. What it holds stays held until it is released.
func TestEndedInPieces(t *testing.T) {
	r := newRig(t, 3)
	r.s.budget = stepLimits{backlog: 1, command: 15, waits: 1, commands: 100}
	acquire := func(id api.SessionID, name string, wait api.Duration) api.Command {
		return api.Command{
			Op: api.OpAcquire, Session: id, Owner: "o" + name, Wait: wait, Detect: true,
			Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
		}
	}
	for _, name := range []string{"a", "b", "c"} {
		r.do(acquire(2, name, 0))
		r.do(acquire(1, "of1/"+name, 0))
	}
	for _, name := range []string{"a", "b", "c"} {
		r.do(acquire(1, name, api.Forever))
	}
	r.do(acquire(3, "c", api.Forever))
	// Session 2 releases c in the entry in which session 1 ends: session 3 is next.
	r.do(api.Command{Op: api.OpClose, Session: 1}, api.Command{Op: api.OpRelease, Session: 2, Grant: 5})
	if got := r.s.View().Lock("c"); len(got.Holders) > 0 {
		t.Errorf("c is held by %+v", got.Holders)
	}
	if got := r.do(api.Command{Op: api.OpRelease, Session: 1, Grant: 2}); got.Status != api.StatusSessionGone {
		t.Errorf("a release of the session: %v", got.Status)
	}
	if got := r.do(acquire(3, "of1/c", 0)); got.Status != api.StatusBusy {
		t.Errorf("a lock of the session: %v", got.Status)
	}
	// It is not a deadlock that session 3 waits for session 1, which was first in line for c.
	if got := r.do(acquire(3, "of1/b", api.Forever)); got.Status != api.StatusQueued && got.Status != api.StatusOK {
		t.Errorf("an acquire of a lock of the session: %v", got.Status)
	}
	for range 100 {
		r.s.Apply(r.s.Applied()+1, 1, &Entry{Term: 1})
	}
	for _, name := range []string{"c", "of1/b"} {
		if got := r.s.View().Lock(name); len(got.Holders) != 1 || got.Holders[0].Session != 3 {
			t.Errorf("%s is held by %+v", name, got.Holders)
		}
	}
	if got := r.do(acquire(2, "of1/a", 0)); got.Status != api.StatusOK || r.s.ended.Len()+r.s.backlog.Len() > 0 {
		t.Errorf("%v, and %d sessions are left", got.Status, r.s.ended.Len())
	}
}

// TestBacklogIsNotChargedToCommands: cleaning up an ended session, including its placeholders, is
// not charged to the entry's first command.
func TestBacklogIsNotChargedToCommands(t *testing.T) {
	c := newCosts()
	c.s.budget = stepLimits{backlog: 200, command: 15, waits: 1, commands: 100}
	for _, w := range names(api.SpecsMax, api.Exclusive) {
		c.do(api.Command{Op: api.OpAcquire, Session: 2, Specs: []api.LockSpec{w}})
		look := get(keyspace.Interval{Key: w.Name + "/", End: w.Name + "0"}, keyspace.Range{})
		c.do(c.keyspace(&keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{look}}}))
	}
	c.do(api.Command{Op: api.OpClose, Session: 2})
	entries := 0
	for ; c.s.ended.Len()+c.s.backlog.Len() > 0; entries++ {
		c.apply(api.Command{Op: api.OpRenew, Session: 1, Seq: api.Seq(entries + 1)})
		if cost := c.s.Costs()[0]; cost > CommandSteps {
			t.Fatalf("a renewal costs %d steps", cost)
		}
	}
	if entries < 2 {
		t.Errorf("the session's locks ended in %d entries", entries)
	}
}

// TestIdleSemaphoreIsFree: a semaphore is free, and will be deleted by a later entry. An etcd
// client can already use its name for a lock.
func TestIdleSemaphoreIsFree(t *testing.T) {
	c := newCosts()
	c.s.budget = stepLimits{commands: 1000}
	c.do(api.Command{
		Op: api.OpAcquire, Session: 2, Specs: []api.LockSpec{
			{Name: "a", Kind: api.KindSemaphore, Mode: api.Counted, Permits: 1, Limit: 1},
		},
	})
	c.do(c.keyspace(&keyspace.Request{Kind: keyspace.Grant, Lease: 1, TTL: 60}))
	put := keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "a/1"}, Lease: 1}
	all := []api.Command{
		{Op: api.OpRelease, Session: 2, Grant: 1},
		c.keyspace(&keyspace.Request{
			Kind: keyspace.Transact, Txn: keyspace.Txn{If: ifAbsent("a/1"), Then: []keyspace.Op{put}},
		}),
	}
	c.do(all...)
	if l := c.s.lock("a"); l == nil || l.kind != api.KindLock || l.holds != 1 {
		t.Errorf("the etcd client does not hold the lock: %+v", l)
	}
	assert.NoError(t, c.s.Check())
}

// Without any budget, an entry still runs its first command and is due again for deferred work. A
// name that only awaits its deletion is free.
func TestEntryWithoutBudget(t *testing.T) {
	s := New()
	play(t, s, "open a", "open b", "s1#1 acquire x", "s1#2 acquire y")
	s.budget = stepLimits{}
	play(t, s, "s1#3 close", "s2#1 acquire z")
	at, due := s.NextDeadline()
	wantPrinted(t, "1 1 1 0 true", s.Ran(), s.ended.Len(), s.backlog.Len(), at, due)
	wantPrinted(t, "ok", play(t, s, "s2#1 write x put=v").Status)
	if cost := s.Costs()[0]; cost < changeSteps || cost > s.Steps() {
		t.Errorf("the write costs %d of the entry's %d steps", cost, s.Steps())
	}
}
