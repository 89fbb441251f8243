package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/test/kit"
)

// After a panic, the state says which command caused it.
func TestRunning(t *testing.T) {
	s := New()
	s.Apply(1, 1, &Entry{Commands: []api.Command{
		{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: 10 * api.Second, Label: "billing"},
	}})
	if _, ok := s.Running(); ok {
		t.Error("a command is running after Apply has returned")
	}
	defer func() {
		panicked := recover() != nil
		if position, ok := s.Running(); !panicked || !ok || position != 1 || s.Label(1) != "billing" {
			t.Errorf("panicked: %t, in command %d (%t); the client is %q", panicked, position, ok, s.Label(1))
		}
	}()
	s.opens = nil
	read := api.Command{Op: api.OpRead, Nonce: api.Nonce{Hi: 2}}
	s.Apply(2, 1, &Entry{Commands: []api.Command{
		read, {Op: api.OpOpen, Nonce: api.Nonce{Hi: 3}, TTL: 10 * api.Second}, read,
	}})
}

func TestExpiring(t *testing.T) {
	s := New()
	hold := func(seq api.Seq, name string, d api.Duration) api.Command {
		spec := api.LockSpec{Name: name, Kind: api.KindLock, Mode: api.Exclusive}
		return api.Command{Op: api.OpAcquire, Session: 1, Seq: seq, Owner: "o", Specs: []api.LockSpec{spec}, MaxHold: d}
	}
	s.Apply(1, 1, &Entry{Commands: []api.Command{
		{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: 10 * api.Second},
		hold(1, "first", api.Second), hold(2, "second", 2*api.Second),
	}})
	s.Apply(2, 1, &Entry{Term: 1, Now: api.Instant(api.Second)})
	if _, ok := s.Expiring(); ok {
		t.Error("something is expiring after Apply has returned")
	}
	defer func() {
		panicked := recover() != nil
		if got, _ := s.Expiring(); !panicked || got != (Expiry{Session: 1, Name: "second"}) {
			t.Errorf("panicked: %t, in the expiry of %+v", panicked, got)
		}
	}()
	s.locks = nil
	s.Apply(3, 1, &Entry{Term: 1, Now: api.Instant(2 * api.Second)})
}

// A result's methods read what the state machine wrote.
func TestResultAccessors(t *testing.T) {
	s := New()
	play(t, s, "open a", "open b", "open c", "s1#1 acquire x", "s2#1 acquire x wait=forever")

	c := parseCommand(t, "s3#1 acquire x wait=forever")
	c.MaxWaiters = 1
	r := apply(s, c)
	wantPrinted(t, "busy 2", r.Status, r.RejectedPosition())

	c = parseCommand(t, "s3#2 acquire x")
	c.Specs = append(c.Specs, api.LockSpec{Name: "z", Kind: api.KindLock, Mode: api.Exclusive})
	c.Need = 1
	r = apply(s, c)
	wantPrinted(t, "ok false true", r.Status, r.Includes(0), r.Includes(1))

	r = play(t, s, "s3#3 force x")
	wantPrinted(t, "ok 1", r.Status, r.Forced())

	r = apply(s, api.Command{Op: api.OpRenew, Session: 2, Seq: 1})
	wantPrinted(t, "ok 1", r.Status, r.LastEvent())
}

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

// nodeSteps are the limits of nodes: TestMain sets others for most tests.
var nodeSteps = standardSteps

// A costs state has sessions and measures entries.
type costs struct {
	s   *State
	seq [4]api.Seq
	// vary makes a command the nth of an entry that is full of them, if copies of it would have no
	// effect. nil leaves them equal.
	vary func(n int, next *api.Command)
}

func newCosts() *costs {
	c := &costs{s: New()}
	c.s.budget = nodeSteps
	for i := range 3 {
		c.do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(i + 1)}, Secret: api.Secret{1}, TTL: api.Hour})
	}
	return c
}

// do applies an entry and returns its first response.
func (c *costs) do(all ...api.Command) api.Result {
	for i := range all {
		c.number(&all[i])
	}
	return c.apply(all...)
}

// number makes a command the next one of its session, unless it has a number. One that is not to
// acknowledge events has a Mark.
func (c *costs) number(next *api.Command) {
	if id := next.Session; id != 0 && next.Seq == 0 {
		c.seq[id]++
		next.Seq = c.seq[id]
		if next.Mark == 0 {
			next.Mark, next.Seen = c.seq[id], api.EventID(1<<62)
		}
	}
}

func (c *costs) apply(all ...api.Command) api.Result {
	for _, o := range c.s.Apply(c.s.Applied()+1, 1, &Entry{Term: 1, Now: c.s.now, Commands: all}) {
		if o.Kind == api.OutcomeResponse {
			return o.Result
		}
	}
	return api.Result{}
}

func names(n int, mode api.Mode) (all []api.LockSpec) {
	for i := range n {
		all = append(all, api.LockSpec{Name: fmt.Sprintf("n%03d", i), Kind: api.KindLock, Mode: mode})
	}
	return all
}

func (c *costs) keyspace(r *keyspace.Request) api.Command {
	return api.Command{Op: api.OpKeyspace, Session: 1, Body: string(AppendKeyspaceRequest(nil, r))}
}

// fill puts so many keys, 128 in an entry, with a lease unless that is 0.
func (c *costs) fill(keys int, lease keyspace.LeaseID) {
	for i := 0; i < keys; i += keyspace.OpsMax {
		var ops []keyspace.Op
		for k := i; k < min(i+keyspace.OpsMax, keys); k++ {
			ops = append(ops, put(fmt.Sprintf("k/%06d", k), "", lease))
		}
		c.do(c.keyspace(thenRequest(ops...)))
	}
}

// costly has, for each op, the states in which it costs most, as far as the limits allow; a scaled
// one where it says so. An entry that is full of the same command costs most if each has effect:
// see costs.vary.
var costly = []struct {
	op      api.Op
	name    string
	prepare func(c *costs) api.Command
}{
	{api.OpRelease, "release of 64 names that were re-entered 1,000 times, for all of which their owner waits",
		func(c *costs) api.Command {
			c.do(api.Command{Op: api.OpAcquire, Session: 2, Owner: "other", Specs: names(64, api.Exclusive)[63:]})
			first := c.do(api.Command{Op: api.OpAcquire, Session: 1, Owner: "me", Specs: names(63, api.Exclusive)}).Grant
			for range api.ReentryMax - 1 {
				c.do(api.Command{Op: api.OpAcquire, Session: 1, Owner: "me", Specs: names(63, api.Exclusive)})
			}
			for range api.OwnerWaitersMax {
				c.do(api.Command{Op: api.OpAcquire, Session: 1, Owner: "me", Specs: names(64, api.Exclusive), Wait: api.Forever})
			}
			return api.Command{Op: api.OpRelease, Session: 1, Grant: first}
		}},
	{api.OpRelease, "release for which 60,000 readers wait", func(c *costs) api.Command {
		g := c.do(api.Command{Op: api.OpAcquire, Session: 1, Specs: names(1, api.Exclusive)}).Grant
		for i := range 60_000 {
			c.do(api.Command{
				Op: api.OpAcquire, Session: 2, Owner: fmt.Sprint(i), Specs: names(1, api.Shared), Wait: api.Forever,
			})
		}
		return api.Command{Op: api.OpRelease, Session: 1, Grant: g}
	}},
	{api.OpAcquire, "acquire that recalls 10,000 holders of a semaphore", func(c *costs) api.Command {
		spec := api.LockSpec{Name: "x", Kind: api.KindSemaphore, Mode: api.Counted, Permits: 1, Limit: 10_000}
		for range spec.Limit {
			c.do(api.Command{Op: api.OpAcquire, Session: 2, Specs: []api.LockSpec{spec}, Notify: true})
		}
		spec.Permits = spec.Limit
		return api.Command{Op: api.OpAcquire, Session: 1, Specs: []api.LockSpec{spec}, Wait: api.Forever}
	}},
	{api.OpClose, "close of a session with 60,000 locks", func(c *costs) api.Command {
		for i := range 60_000 {
			c.do(api.Command{
				Op: api.OpAcquire, Session: 1,
				Specs: []api.LockSpec{{Name: fmt.Sprint(i), Kind: api.KindLock, Mode: api.Exclusive}},
			})
		}
		return api.Command{Op: api.OpClose, Session: 1}
	}},
	{api.OpClose, "close of a session with 60,000 waits", func(c *costs) api.Command {
		c.do(api.Command{Op: api.OpAcquire, Session: 2, Specs: names(64, api.Exclusive)})
		for i := range 60_000 / 64 {
			c.do(api.Command{
				Op: api.OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: names(64, api.Exclusive), Wait: api.Forever,
			})
		}
		return api.Command{Op: api.OpClose, Session: 1}
	}},
	{api.OpAcquire, "acquire of 64 names behind 900 waiters for each, with a search for deadlocks",
		func(c *costs) api.Command {
			c.do(api.Command{Op: api.OpAcquire, Session: 2, Owner: "o", Specs: names(64, api.Exclusive)})
			c.do(api.Command{
				Op: api.OpAcquire, Session: 1, Owner: "me",
				Specs: []api.LockSpec{{Name: "mine", Kind: api.KindLock, Mode: api.Exclusive}},
			})
			for i := range 900 {
				c.do(api.Command{
					Op: api.OpAcquire, Session: 2, Owner: fmt.Sprint(i),
					Specs: append(names(63, api.Exclusive), api.LockSpec{Name: "mine", Kind: api.KindLock, Mode: api.Exclusive}),
					Wait:  api.Forever,
				})
			}
			return api.Command{
				Op: api.OpAcquire, Session: 1, Owner: "me", Specs: names(64, api.Exclusive), Wait: api.Forever, Detect: true,
			}
		}},
	{api.OpAbandon, "abandon of an acquire that a session with 60,000 grants has forgotten", func(c *costs) api.Command {
		for i := range 60_000 {
			c.do(api.Command{
				Op: api.OpAcquire, Session: 1,
				Specs: []api.LockSpec{{Name: fmt.Sprint(i), Kind: api.KindLock, Mode: api.Exclusive}},
			})
		}
		return api.Command{Op: api.OpAbandon, Session: 1, Target: 59_999}
	}},
	{api.OpForce, "forced release of 60,000 readers", func(c *costs) api.Command {
		for i := range 60_000 {
			c.do(api.Command{Op: api.OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: names(1, api.Shared)})
		}
		return api.Command{Op: api.OpForce, Session: 2, Specs: names(1, api.Exclusive)}
	}},
	{api.OpWrite, "write of 1,024 keys", func(c *costs) api.Command {
		w := api.Command{Op: api.OpWrite, Session: 1}
		for i := range api.WritesMax {
			w.Writes = append(w.Writes, api.Write{Name: fmt.Sprint(i), Kind: api.WritePut, Value: "v"})
		}
		return w
	}},
	{api.OpKeyspace, "end of a lease with as many keys as possible", func(c *costs) api.Command {
		c.do(c.keyspace(&keyspace.Request{Kind: keyspace.Grant, Lease: 7, TTL: 1000}))
		c.fill(keyspace.LeasePairsMax, 7)
		return c.keyspace(&keyspace.Request{Kind: keyspace.Revoke, Lease: 7})
	}},
	{api.OpKeyspace, "delete of as many keys as possible", func(c *costs) api.Command {
		c.fill(keyspace.DeletesMax, 0)
		return c.keyspace(thenRequest(keyspace.Op{Kind: keyspace.Delete, Interval: keyspace.Interval{Key: "k/", End: "k0"}}))
	}},
	{api.OpKeyspace, "count of 8,000 keys, 128 times, in a transaction that writes", func(c *costs) api.Command {
		c.fill(8000, 0)
		ops := []keyspace.Op{put("x", "", 0)}
		for range keyspace.OpsMax - 1 {
			ops = append(ops, keyspace.Op{
				Kind: keyspace.Get, Interval: keyspace.Interval{Key: "k/", End: "k0"}, Range: keyspace.Range{CountOnly: true},
			})
		}
		return c.keyspace(thenRequest(ops...))
	}},
	{api.OpKeyspace, "first question about a queue of as many as possible", func(c *costs) api.Command {
		for i := range keyspace.ShownMax {
			c.do(api.Command{
				Op: api.OpAcquire, Session: 2, Owner: fmt.Sprint(i), Specs: names(1, api.Exclusive), Wait: api.Forever,
			})
		}
		return c.keyspace(thenRequest(keyspace.Op{
			Kind: keyspace.Get, Interval: keyspace.Interval{Key: "n000/", End: "n0000"}, Range: keyspace.Range{CountOnly: true},
		}))
	}},
	{api.OpOpen, "open", func(c *costs) api.Command {
		c.vary = func(n int, next *api.Command) { next.Nonce.Lo = uint64(n + 100) }
		return api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 100}, TTL: api.Hour}
	}},
	{api.OpAttach, "attach to a session with 300 events", func(c *costs) api.Command {
		c.events(300)
		c.vary = func(n int, next *api.Command) { next.Nonce.Lo = uint64(n + 1) }
		return api.Command{
			Op: api.OpAttach, Session: 1, Seq: 1, Secret: api.Secret{1}, Nonce: api.Nonce{Lo: 1},
		}
	}},
	{api.OpRenew, "renewal of a session with 300 events", func(c *costs) api.Command {
		c.events(300)
		c.vary = func(n int, next *api.Command) { next.Seq = api.Seq(n + 1) }
		return api.Command{Op: api.OpRenew, Session: 1, Seq: 1}
	}},
	{api.OpAcquire, "copy of an acquire of 64 names, with 900 waiters before it for each", func(c *costs) api.Command {
		c.do(api.Command{Op: api.OpAcquire, Session: 2, Owner: "o", Specs: names(64, api.Exclusive)})
		var last api.Command
		for i := range 900 {
			last = api.Command{
				Op: api.OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: names(64, api.Exclusive), Wait: api.Forever,
			}
			c.number(&last)
			c.apply(last)
		}
		return last
	}},
	{api.OpAcquire, "acquire of 64 names that are free, by owners who share them", func(c *costs) api.Command {
		c.vary = func(n int, next *api.Command) { next.Owner = fmt.Sprint(n) }
		return api.Command{Op: api.OpAcquire, Session: 1, Specs: names(64, api.Shared)}
	}},
	{api.OpRelease, "release for which as many copies of one request wait as possible", func(c *costs) api.Command {
		g := c.do(api.Command{Op: api.OpAcquire, Session: 3, Specs: names(64, api.Exclusive)}).Grant
		for i := range 2 * api.OwnerWaitersMax {
			c.do(api.Command{
				Op: api.OpAcquire, Session: 2, Owner: fmt.Sprint(i), Specs: names(64, api.Exclusive), Wait: api.Forever,
				Behalf: api.BehalfAnother, For: 1, Secret: api.Secret{1}, Nonce: api.Nonce{Lo: 7}.Remembered(),
			})
		}
		return api.Command{Op: api.OpRelease, Session: 3, Grant: g}
	}},
	{api.OpExtend, "extension of 64 names", func(c *costs) api.Command {
		g := c.do(api.Command{Op: api.OpAcquire, Session: 1, Specs: names(64, api.Exclusive), MaxHold: 60 * api.Second}).Grant
		c.vary = func(n int, next *api.Command) { next.MaxHold = api.Hour + api.Duration(n) }
		return api.Command{Op: api.OpExtend, Session: 1, Grant: g, MaxHold: api.Hour}
	}},
	{api.OpStore, "value of a lock, within 64 grants of 64 names", func(c *costs) api.Command {
		g := c.do(api.Command{Op: api.OpAcquire, Session: 1, Specs: names(64, api.Exclusive)}).Grant
		store := api.Command{Op: api.OpStore, Session: 1, Specs: []api.LockSpec{{Name: "n063"}}, Body: "v"}
		for range api.WithinMax - 1 {
			store.Within = append(store.Within, api.GrantRef{Session: 1, Grant: g, Proof: api.Secret{1}.Proof()})
		}
		return store
	}},
	{api.OpJob, "failure of a job with a full history, which evicts others", func(c *costs) api.Command {
		failure := func(name string, output int) api.Command {
			end := api.RunEnd{Result: api.RunNotStarted, Output: string(make([]byte, output))}
			return api.Command{Op: api.OpJob, Session: 1, Job: &api.JobReport{Name: name, Action: api.JobNotStarted, End: end}}
		}
		for i := range 2000 {
			c.do(failure(fmt.Sprint(i), 0))
		}
		c.s.jobTable.BytesMax = c.s.jobTable.Bytes()
		c.vary = func(n int, next *api.Command) {
			next.Job = failure(fmt.Sprint("x", n/jobs.RunsKept), api.RunOutputSizeMax).Job
		}
		return failure("x", api.RunOutputSizeMax)
	}},
	{api.OpDisconnect, "disconnect", func(c *costs) api.Command { return c.attachWithWaits() }},
	{api.OpRenew, "return of a session with 20,000 skipped waits", func(c *costs) api.Command {
		c.do(c.attachWithWaits())
		c.s.Apply(c.s.Applied()+1, 1, &Entry{Term: 1, Now: api.Instant(DisconnectGrace)})
		for c.s.defersWakeups() {
			c.do()
		}
		return api.Command{Op: api.OpRenew, Session: 1, Seq: 1}
	}},
	{api.OpReclaim, "reclaim of a grant of 64 names", func(c *costs) api.Command {
		held := c.do(api.Command{Op: api.OpAcquire, Session: 2, Specs: names(64, api.Exclusive)})
		c.do(api.Command{Op: api.OpAcquire, Session: 1, Specs: names(64, api.Exclusive), Wait: api.Forever})
		c.do(api.Command{Op: api.OpRelease, Session: 2, Grant: held.Grant})
		seq, _, _ := c.s.GrantedAfter(1, 0)
		return api.Command{Op: api.OpReclaim, Nonce: api.Nonce{Lo: 1}, For: 1, Target: seq}
	}},
	{api.OpDetach, "detach of locks for which their owner waits as often as possible", func(c *costs) api.Command {
		all := names(64, api.Exclusive)
		c.do(api.Command{Op: api.OpAcquire, Session: 2, Specs: all[63:]})
		var grants []api.GrantID
		for i := range all[:63] {
			grants = append(grants, c.do(api.Command{Op: api.OpAcquire, Session: 1, Owner: "me", Specs: all[i : i+1]}).Grant)
		}
		for range api.OwnerWaitersMax {
			c.do(api.Command{Op: api.OpAcquire, Session: 1, Owner: "me", Specs: all, Wait: api.Forever})
		}
		c.vary = func(n int, next *api.Command) { next.Grant, next.Specs = grants[n%63], all[n%63:][:1] }
		return api.Command{Op: api.OpDetach, Session: 1, HoldKey: api.HashHoldKey("k"), MaxHold: api.Hour}
	}},
	{api.OpFinish, "finish of a ticket for which 60,000 readers wait", func(c *costs) api.Command {
		all, key := names(64, api.Exclusive), api.HashHoldKey("k")
		g := c.do(api.Command{Op: api.OpAcquire, Session: 1, Specs: all}).Grant
		c.do(api.Command{Op: api.OpDetach, Session: 1, Grant: g, Specs: all, HoldKey: key, Stage: 1, MaxHold: api.Hour})
		for i := range 60_000 {
			c.do(api.Command{
				Op: api.OpAcquire, Session: 2, Owner: fmt.Sprint(i), Specs: names(1, api.Shared), Wait: api.Forever,
			})
		}
		finish := api.Command{Op: api.OpFinish, Session: 1, HoldKey: key, Stage: 1}
		for _, spec := range all {
			finish.Specs = append(finish.Specs, api.LockSpec{Name: spec.Name})
		}
		return finish
	}},
	{api.OpRead, "read", func(*costs) api.Command { return api.Command{Op: api.OpRead, Nonce: api.Nonce{Lo: 1}} }},
	{api.OpLevel, "level", func(*costs) api.Command {
		return api.Command{Op: api.OpLevel, Nonce: api.Nonce{Lo: 1}, Level: api.LevelLatest}
	}},
	{api.OpSupersede, "supersede", func(*costs) api.Command {
		return api.Command{Op: api.OpSupersede, Nonce: api.Nonce{Lo: 1}, Past: &api.Past{Clusters: []string{"other"}}}
	}},
	{api.OpWindDown, "wind-down with 30,000 grants", func(c *costs) api.Command {
		for i := range 30_000 {
			one := []api.LockSpec{{Name: fmt.Sprint(i), Kind: api.KindLock, Mode: api.Exclusive}}
			c.do(api.Command{Op: api.OpAcquire, Session: 1, Specs: one})
		}
		return api.Command{Op: api.OpWindDown, Nonce: api.Nonce{Lo: 1}}
	}},
	{api.OpTakeover, "takeover with 60,000 leases that end at the same time", func(c *costs) api.Command {
		for range 60_000 / 1000 {
			var all []api.Command
			for range 1000 {
				all = append(all, c.keyspace(&keyspace.Request{Kind: keyspace.Grant, TTL: 1000}))
			}
			c.do(all...)
		}
		c.s.Apply(c.s.Applied()+1, 1, &Entry{Term: 1, Now: api.Instant(900 * api.Second)})
		return api.Command{Op: api.OpTakeover, Nonce: api.Nonce{Lo: 1}}
	}},
	{api.OpRecover, "part of a backup", func(c *costs) api.Command {
		c.vary = func(n int, next *api.Command) {
			var ops []keyspace.Op
			for i := range keyspace.OpsMax {
				ops = append(ops, put(fmt.Sprintf("k/%d/%d", n, i), "", 0))
			}
			next.Nonce.Lo, next.Body = uint64(n), string(AppendKeyspaceRequest(nil, thenRequest(ops...)))
		}
		return api.Command{Op: api.OpRecover, Nonce: api.Nonce{Hi: 1}, Floor: 1 << 49, MaxHold: api.Forever}
	}},
	{api.OpKeyspace, "first of 2,000 large values, as often as possible", func(c *costs) api.Command {
		c.large(2000)
		ops := []keyspace.Op{put("x", "", 0)}
		for range 30 {
			ops = append(ops, keyspace.Op{
				Kind: keyspace.Get, Interval: keyspace.Interval{Key: "v/", End: "v0"},
				Range: keyspace.Range{Limit: 1, Sort: keyspace.FieldValue, KeysOnly: true},
			})
		}
		return c.keyspace(thenRequest(ops...))
	}},
	{api.OpKeyspace, "comparison of 2,000 large values, as often as possible", func(c *costs) api.Command {
		c.large(2000)
		r := thenRequest(put("x", "", 0))
		for range 7 {
			r.Txn.If = append(r.Txn.If, keyspace.Compare{
				Interval: keyspace.Interval{Key: "v/", End: "v0"}, Field: keyspace.FieldValue, Relation: keyspace.Less,
				Value: strings.Repeat("v", keyspace.ValueSizeMax),
			})
		}
		return c.keyspace(r)
	}},
	{api.OpKeyspace, "large answer", func(c *costs) api.Command {
		c.large(3)
		return c.keyspace(thenRequest(put("x", "", 0),
			keyspace.Op{Kind: keyspace.Get, Interval: keyspace.Interval{Key: "v/", End: "v0"}}))
	}},
	{api.OpKeyspace, "renewal of 4,096 leases", func(c *costs) api.Command {
		r := &keyspace.Request{Kind: keyspace.Renew}
		for i := range keyspace.RenewalsMax {
			c.do(c.keyspace(&keyspace.Request{Kind: keyspace.Grant, Lease: keyspace.LeaseID(i + 1), TTL: 1000}))
			r.Renewals = append(r.Renewals, keyspace.Renewal{Lease: keyspace.LeaseID(i + 1)})
		}
		c.s.Apply(c.s.Applied()+1, 1, &Entry{Term: 1, Now: api.Instant(api.Second)})
		return c.keyspace(r)
	}},
	{api.OpKeep, "keep of 64 names that are wanted", func(c *costs) api.Command {
		var grants []api.GrantID
		for i := range 100 {
			r := c.do(api.Command{Op: api.OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: names(64, api.Shared)})
			grants = append(grants, r.Grant)
		}
		c.do(api.Command{Op: api.OpAcquire, Session: 2, Specs: names(64, api.Exclusive), Wait: api.Forever})
		c.vary = func(n int, next *api.Command) { next.Grant = grants[n%len(grants)] }
		return api.Command{Op: api.OpKeep, Session: 1}
	}},
	{api.OpRecall, "recall of 10,000 readers", func(c *costs) api.Command {
		c.listeningReaders(10_000)
		return api.Command{Op: api.OpRecall, Session: 3, Specs: names(1, api.Exclusive)}
	}},
}

// attachWithWaits gives session 1 more waits than an entry can update, and returns its disconnect.
func (c *costs) attachWithWaits() api.Command {
	c.attach()
	for _, name := range names(2*StepsMax/changeSteps, api.Exclusive) {
		one := []api.LockSpec{name}
		c.do(api.Command{Op: api.OpAcquire, Session: 2, Specs: one},
			api.Command{Op: api.OpAcquire, Session: 1, Specs: one, Wait: api.Forever})
	}
	return api.Command{Op: api.OpDisconnect, Nonce: api.Nonce{Lo: 2}, For: 1, Proof: 1}
}

// events has session 1 get events that it does not acknowledge.
func (c *costs) events(n int) {
	g := c.do(api.Command{Op: api.OpAcquire, Session: 2, Specs: names(1, api.Exclusive)}).Grant
	for i := range n {
		c.do(api.Command{Op: api.OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: names(1, api.Shared), Wait: api.Forever})
	}
	c.do(api.Command{Op: api.OpRelease, Session: 2, Grant: g})
}

// large puts values of maximum size that only differ at the end.
func (c *costs) large(n int) {
	value := strings.Repeat("v", keyspace.ValueSizeMax-4)
	for i := range n {
		c.do(c.keyspace(thenRequest(put(fmt.Sprintf("v/%04d", i), fmt.Sprintf("%s%04d", value, i), 0))))
	}
}

// TestEntriesAreBounded fills an entry with each costly command, and applies what is left of it. In
// the end, everything expires immediately. No entry may cost much more than StepsMax: what its last
// command does itself comes on top.
func TestEntriesAreBounded(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	tested := map[api.Op]bool{}
	for _, row := range costly {
		tested[row.op] = true
		t.Run(row.name, func(t *testing.T) {
			c := newCosts()
			command := row.prepare(c)
			all := []api.Command{}
			for size := 0; len(all) < CommandsMax && size < api.EntrySizeMax; {
				next := command
				if c.vary != nil {
					c.vary(len(all), &next)
				}
				c.number(&next)
				all = append(all, next)
				size += len(api.AppendCommand(nil, &next))
			}
			most := 0
			longest := time.Duration(0)
			worst := 0.0
			apply := func() (first api.Result) {
				began := time.Now()
				first = c.apply(all...)
				took := time.Since(began)
				most, longest = max(most, c.s.Steps()), max(longest, took)
				if c.s.Steps() > StepsMax/10 {
					worst = max(worst, float64(took)/float64(c.s.Steps()))
				}
				return first
			}
			if r := apply(); r.Status != api.StatusOK && r.Status != api.StatusQueued {
				t.Errorf("the answer is %v", r.Status)
			}
			ran := c.s.Ran()
			for n := 0; n < 10 && len(all) > 0; n++ {
				now := c.s.Ran()
				all = all[now:]
				if len(all) > 0 {
					apply()
				}
			}
			all = nil
			expire := func() (entries int) {
				for at, due := c.s.NextDeadline(); due && at <= c.s.now; at, due = c.s.NextDeadline() {
					apply()
					entries++
				}
				return entries
			}
			later := expire()
			assert.NoError(t, c.s.Check())
			c.s.now += api.Instant(2 * api.Hour)
			expired := expire()
			t.Logf("%6d steps, %5.1f ms, %4.0f ns a step; %d commands in the first entry, %d entries later, %d "+
				"until all has expired",
				most, float64(longest)/1e6, worst, ran, later, expired)
			if most > 3*StepsMax/2 {
				t.Errorf("an entry takes %d steps, and the limit is %d", most, StepsMax)
			}
		})
	}
	for op := api.Op(1); op < opEnd(); op++ {
		if !tested[op] {
			t.Errorf("no case covers the state in which %v costs most", op)
		}
	}
}

// BenchmarkSteps reports how long an entry of StepsMax steps takes: the shortest of those that hand
// a lock to 60,000 readers, and of those that end a session with 60,000 locks.
func BenchmarkSteps(b *testing.B) {
	for _, row := range costly[1:3] {
		b.Run(row.name, func(b *testing.B) {
			best := time.Hour
			for range b.N {
				c := newCosts()
				c.do(row.prepare(c))
				for c.s.ended.Len()+c.s.backlog.Len() > 0 {
					began := time.Now()
					c.do()
					best = min(best, time.Since(began)*StepsMax/time.Duration(max(1, c.s.Steps())))
				}
			}
			b.ReportMetric(float64(best)/1e6, "ms/entry")
		})
	}
}

// TestReadsDoNotCount: a node reads the keyspace between two entries, and the others do not. It
// still runs the same commands of the next entry.
func TestReadsDoNotCount(t *testing.T) {
	c := newCosts()
	c.fill(4000, 0)
	replica := restored(t, c.s)
	replica.budget = c.s.budget
	for range StepsMax / 4000 {
		c.s.space.IsFirst(keyspace.Revision(c.s.LastToken()), keyspace.Interval{Key: "k/", End: "k0"})
		c.s.space.IsFirst(0, keyspace.Interval{Key: "k/", End: "k0"})
	}
	first, second := c.keyspace(thenRequest(put("x", "", 0))),
		api.Command{Op: api.OpAcquire, Session: 1, Specs: names(1, api.Exclusive)}
	c.number(&first)
	c.number(&second)
	e := &Entry{Term: 1, Commands: []api.Command{first, second}}
	own, others := slices.Clone(c.s.Apply(c.s.applied+1, 1, e)), replica.Apply(replica.applied+1, 1, e)
	if !slices.Equal(own, others) || len(own) != 2 {
		t.Errorf("outcomes:\n%+v\nof a node that has not read:\n%+v", own, others)
	}
}

// TestOldAcquiresCount: three sessions each retry an acquire whose response is gone, which scans
// all their grants and events.
func TestOldAcquiresCount(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	c := newCosts()
	var all []api.Command
	for id := api.SessionID(1); id <= 3; id++ {
		for i := range 60_000 {
			c.do(api.Command{Op: api.OpAcquire, Session: id, Owner: fmt.Sprint(i), Specs: names(1, api.Shared)})
		}
		all = append(all, api.Command{Op: api.OpAbandon, Session: id, Target: 59_999})
	}
	c.do(all...)
	if ran := c.s.Ran(); ran != 1 || c.s.Steps() < 60_000 {
		t.Errorf("an entry looks through the grants of %d sessions in %d steps", ran, c.s.Steps())
	}
}

// TestLeasesExpireInPieces: a client has left many leases with as many keys as possible, which are
// all due at the same time.
func TestLeasesExpireInPieces(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	c := newCosts()
	const leases = 12
	for i := range leases {
		c.do(c.keyspace(&keyspace.Request{Kind: keyspace.Grant, Lease: keyspace.LeaseID(i + 1), TTL: 60}))
		for first := 0; first < keyspace.LeasePairsMax; first += keyspace.OpsMax {
			var ops []keyspace.Op
			for k := range keyspace.OpsMax {
				ops = append(ops, put(fmt.Sprintf("%d/%d", i, first+k), "", keyspace.LeaseID(i+1)))
			}
			c.do(c.keyspace(thenRequest(ops...)))
		}
	}
	c.s.now += api.Instant(100 * api.Second)
	for entries := 1; ; entries++ {
		c.do()
		if c.s.Steps() > 3*StepsMax/2 {
			t.Errorf("an entry takes %d steps", c.s.Steps())
		}
		keys, _ := c.s.space.Sizes()
		if keys == 0 {
			if entries < leases/3 {
				t.Errorf("%d keys end in %d entries", leases*keyspace.LeasePairsMax, entries)
			}
			return
		}
		if entries > leases {
			t.Fatalf("%d keys are left after %d entries", keys, entries)
		}
	}
}
