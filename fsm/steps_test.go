package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/internal/testing/assert"
)

// nodeSteps are the limits of nodes: TestMain sets others for most tests.
var nodeSteps = standardSteps

// A costs state has sessions and measures entries.
type costs struct {
	s   *State
	seq [4]Seq
	// vary makes a command the nth of an entry that is full of them, if copies of it would have no
	// effect. nil leaves them equal.
	vary func(n int, next *Command)
}

func newCosts() *costs {
	c := &costs{s: New()}
	c.s.budget = nodeSteps
	for i := range 3 {
		c.do(Command{Op: OpOpen, Nonce: Nonce{Lo: uint64(i + 1)}, Secret: Secret{1}, TTL: Hour})
	}
	return c
}

// do applies an entry and returns its first response.
func (c *costs) do(all ...Command) Result {
	for i := range all {
		c.number(&all[i])
	}
	return c.apply(all...)
}

// number makes a command the next one of its session, unless it has a number. One that is not to
// acknowledge events has a Mark.
func (c *costs) number(next *Command) {
	if id := next.Session; id != 0 && next.Seq == 0 {
		c.seq[id]++
		next.Incarnation, next.Seq = 1, c.seq[id]
		if next.Mark == 0 {
			next.Mark, next.Seen = c.seq[id], EventID(1<<62)
		}
	}
}

func (c *costs) apply(all ...Command) Result {
	for _, o := range c.s.Apply(c.s.Applied()+1, 1, &Entry{Term: 1, Now: c.s.now, Commands: all}) {
		if o.Kind == OutcomeResponse {
			return o.Result
		}
	}
	return Result{}
}

func names(n int, mode Mode) (all []LockSpec) {
	for i := range n {
		all = append(all, LockSpec{Name: fmt.Sprintf("n%03d", i), Kind: KindLock, Mode: mode})
	}
	return all
}

func (c *costs) keyspace(r *keyspace.Request) Command {
	return Command{Op: OpKeyspace, Session: 1, Body: string(AppendKeyspaceRequest(nil, r))}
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
	op      Op
	name    string
	prepare func(c *costs) Command
}{
	{OpRelease, "release of 64 names that were re-entered 1,000 times, for all of which their owner waits",
		func(c *costs) Command {
			c.do(Command{Op: OpAcquire, Session: 2, Owner: "other", Specs: names(64, Exclusive)[63:]})
			first := c.do(Command{Op: OpAcquire, Session: 1, Owner: "me", Specs: names(63, Exclusive)}).Grant
			for range ReentryMax - 1 {
				c.do(Command{Op: OpAcquire, Session: 1, Owner: "me", Specs: names(63, Exclusive)})
			}
			for range OwnerWaitersMax {
				c.do(Command{Op: OpAcquire, Session: 1, Owner: "me", Specs: names(64, Exclusive), Wait: Forever})
			}
			return Command{Op: OpRelease, Session: 1, Grant: first}
		}},
	{OpRelease, "release for which 60,000 readers wait", func(c *costs) Command {
		g := c.do(Command{Op: OpAcquire, Session: 1, Specs: names(1, Exclusive)}).Grant
		for i := range 60_000 {
			c.do(Command{Op: OpAcquire, Session: 2, Owner: fmt.Sprint(i), Specs: names(1, Shared), Wait: Forever})
		}
		return Command{Op: OpRelease, Session: 1, Grant: g}
	}},
	{OpClose, "close of a session with 60,000 locks", func(c *costs) Command {
		for i := range 60_000 {
			c.do(Command{Op: OpAcquire, Session: 1, Specs: []LockSpec{{Name: fmt.Sprint(i), Kind: KindLock, Mode: Exclusive}}})
		}
		return Command{Op: OpClose, Session: 1}
	}},
	{OpClose, "close of a session with 60,000 waits", func(c *costs) Command {
		c.do(Command{Op: OpAcquire, Session: 2, Specs: names(64, Exclusive)})
		for i := range 60_000 / 64 {
			c.do(Command{Op: OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: names(64, Exclusive), Wait: Forever})
		}
		return Command{Op: OpClose, Session: 1}
	}},
	{OpAcquire, "acquire of 64 names behind 900 waiters for each, with a search for deadlocks", func(c *costs) Command {
		c.do(Command{Op: OpAcquire, Session: 2, Owner: "o", Specs: names(64, Exclusive)})
		c.do(Command{
			Op: OpAcquire, Session: 1, Owner: "me", Specs: []LockSpec{{Name: "mine", Kind: KindLock, Mode: Exclusive}},
		})
		for i := range 900 {
			c.do(Command{
				Op: OpAcquire, Session: 2, Owner: fmt.Sprint(i),
				Specs: append(names(63, Exclusive), LockSpec{Name: "mine", Kind: KindLock, Mode: Exclusive}), Wait: Forever,
			})
		}
		return Command{Op: OpAcquire, Session: 1, Owner: "me", Specs: names(64, Exclusive), Wait: Forever, Detect: true}
	}},
	{OpAbandon, "abandon of an acquire that a session with 60,000 grants has forgotten", func(c *costs) Command {
		for i := range 60_000 {
			c.do(Command{Op: OpAcquire, Session: 1, Specs: []LockSpec{{Name: fmt.Sprint(i), Kind: KindLock, Mode: Exclusive}}})
		}
		return Command{Op: OpAbandon, Session: 1, Target: 59_999}
	}},
	{OpForce, "forced release of 60,000 readers", func(c *costs) Command {
		for i := range 60_000 {
			c.do(Command{Op: OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: names(1, Shared)})
		}
		return Command{Op: OpForce, Session: 2, Specs: names(1, Exclusive)}
	}},
	{OpWrite, "write of 1,024 keys", func(c *costs) Command {
		w := Command{Op: OpWrite, Session: 1}
		for i := range WritesMax {
			w.Writes = append(w.Writes, Write{Name: fmt.Sprint(i), Kind: WritePut, Value: "v"})
		}
		return w
	}},
	{OpKeyspace, "end of a lease with as many keys as possible", func(c *costs) Command {
		c.do(c.keyspace(&keyspace.Request{Kind: keyspace.Grant, Lease: 7, TTL: 1000}))
		c.fill(keyspace.LeasePairsMax, 7)
		return c.keyspace(&keyspace.Request{Kind: keyspace.Revoke, Lease: 7})
	}},
	{OpKeyspace, "delete of as many keys as possible", func(c *costs) Command {
		c.fill(keyspace.DeletesMax, 0)
		return c.keyspace(thenRequest(keyspace.Op{Kind: keyspace.Delete, Interval: keyspace.Interval{Key: "k/", End: "k0"}}))
	}},
	{OpKeyspace, "count of 8,000 keys, 128 times, in a transaction that writes", func(c *costs) Command {
		c.fill(8000, 0)
		ops := []keyspace.Op{put("x", "", 0)}
		for range keyspace.OpsMax - 1 {
			ops = append(ops, keyspace.Op{
				Kind: keyspace.Get, Interval: keyspace.Interval{Key: "k/", End: "k0"}, Range: keyspace.Range{CountOnly: true},
			})
		}
		return c.keyspace(thenRequest(ops...))
	}},
	{OpKeyspace, "first question about a queue of as many as possible", func(c *costs) Command {
		for i := range keyspace.ShownMax {
			c.do(Command{Op: OpAcquire, Session: 2, Owner: fmt.Sprint(i), Specs: names(1, Exclusive), Wait: Forever})
		}
		return c.keyspace(thenRequest(keyspace.Op{
			Kind: keyspace.Get, Interval: keyspace.Interval{Key: "n000/", End: "n0000"}, Range: keyspace.Range{CountOnly: true},
		}))
	}},
	{OpOpen, "open", func(c *costs) Command {
		c.vary = func(n int, next *Command) { next.Nonce.Lo = uint64(n + 100) }
		return Command{Op: OpOpen, Nonce: Nonce{Lo: 100}, TTL: Hour}
	}},
	{OpAttach, "attach to a session with 300 events", func(c *costs) Command {
		c.events(300)
		c.vary = func(n int, next *Command) { next.Nonce.Lo = uint64(n + 1) }
		return Command{Op: OpAttach, Session: 1, Incarnation: 1, Seq: 1, Secret: Secret{1}, Nonce: Nonce{Lo: 1}}
	}},
	{OpRenew, "renewal of a session with 300 events", func(c *costs) Command {
		c.events(300)
		c.vary = func(n int, next *Command) { next.Seq = Seq(n + 1) }
		return Command{Op: OpRenew, Session: 1, Incarnation: 1, Seq: 1}
	}},
	{OpResume, "resume of a session with a full window", func(c *costs) Command {
		for range WindowSize {
			c.do(Command{Op: OpRelease, Session: 1, Mark: 1, Grant: 1})
		}
		c.vary = func(n int, next *Command) { next.Nonce.Lo = uint64(n + 1) }
		return Command{Op: OpResume, Session: 1, Secret: Secret{1}, Nonce: Nonce{Lo: 1}, Seq: 1}
	}},
	{OpAcquire, "copy of an acquire of 64 names, with 900 waiters before it for each", func(c *costs) Command {
		c.do(Command{Op: OpAcquire, Session: 2, Owner: "o", Specs: names(64, Exclusive)})
		var last Command
		for i := range 900 {
			last = Command{Op: OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: names(64, Exclusive), Wait: Forever}
			c.number(&last)
			c.apply(last)
		}
		return last
	}},
	{OpAcquire, "acquire of 64 names that are free, by owners who share them", func(c *costs) Command {
		c.vary = func(n int, next *Command) { next.Owner = fmt.Sprint(n) }
		return Command{Op: OpAcquire, Session: 1, Specs: names(64, Shared)}
	}},
	{OpRelease, "release for which as many copies of one request wait as possible", func(c *costs) Command {
		g := c.do(Command{Op: OpAcquire, Session: 3, Specs: names(64, Exclusive)}).Grant
		for i := range 2 * OwnerWaitersMax {
			c.do(Command{
				Op: OpAcquire, Session: 2, Owner: fmt.Sprint(i), Specs: names(64, Exclusive), Wait: Forever,
				Behalf: BehalfAnother, For: 1, Secret: Secret{1}, Nonce: Nonce{Lo: 7}.Remembered(),
			})
		}
		return Command{Op: OpRelease, Session: 3, Grant: g}
	}},
	{OpExtend, "extension of 64 names", func(c *costs) Command {
		g := c.do(Command{Op: OpAcquire, Session: 1, Specs: names(64, Exclusive), MaxHold: 60 * Second}).Grant
		c.vary = func(n int, next *Command) { next.MaxHold = Hour + Duration(n) }
		return Command{Op: OpExtend, Session: 1, Grant: g, MaxHold: Hour}
	}},
	{OpStore, "value of a lock, within 64 grants of 64 names", func(c *costs) Command {
		g := c.do(Command{Op: OpAcquire, Session: 1, Specs: names(64, Exclusive)}).Grant
		store := Command{Op: OpStore, Session: 1, Specs: []LockSpec{{Name: "n063"}}, Body: "v"}
		for range WithinMax - 1 {
			store.Within = append(store.Within, GrantRef{Session: 1, Grant: g, Proof: Secret{1}.Proof()})
		}
		return store
	}},
	{OpJob, "failure of a job with a full history, which evicts others", func(c *costs) Command {
		failure := func(name string, output int) Command {
			end := RunEnd{Result: RunNotStarted, Output: string(make([]byte, output))}
			return Command{Op: OpJob, Session: 1, Job: &JobReport{Name: name, Action: JobNotStarted, End: end}}
		}
		for i := range 2000 {
			c.do(failure(fmt.Sprint(i), 0))
		}
		c.s.jobBytesMax = c.s.jobBytes
		c.vary = func(n int, next *Command) { next.Job = failure(fmt.Sprint("x", n/JobRunsKept), RunOutputSizeMax).Job }
		return failure("x", RunOutputSizeMax)
	}},
	{OpDisconnect, "disconnect", func(c *costs) Command { return c.attachWithWaits() }},
	{OpRenew, "return of a session with as many skipped waits as possible", func(c *costs) Command {
		c.do(c.attachWithWaits())
		c.s.Apply(c.s.Applied()+1, 1, &Entry{Term: 1, Now: Instant(DisconnectGrace)})
		return Command{Op: OpRenew, Session: 1, Incarnation: 1, Seq: 1}
	}},
	{OpRead, "read", func(*costs) Command { return Command{Op: OpRead, Nonce: Nonce{Lo: 1}} }},
	{OpLevel, "level", func(*costs) Command { return Command{Op: OpLevel, Nonce: Nonce{Lo: 1}, Level: LevelLatest} }},
	{OpTakeover, "takeover with 60,000 leases that end at the same time", func(c *costs) Command {
		for range 60_000 / 1000 {
			var all []Command
			for range 1000 {
				all = append(all, c.keyspace(&keyspace.Request{Kind: keyspace.Grant, TTL: 1000}))
			}
			c.do(all...)
		}
		c.s.Apply(c.s.Applied()+1, 1, &Entry{Term: 1, Now: Instant(900 * Second)})
		return Command{Op: OpTakeover, Nonce: Nonce{Lo: 1}}
	}},
	{OpGuard, "guard of a prefix with 30,000 locks and 30,000 waiters", func(c *costs) Command {
		for i := range 30_000 {
			one := []LockSpec{{Name: fmt.Sprint(i), Kind: KindLock, Mode: Exclusive}}
			c.do(Command{Op: OpAcquire, Session: 1, Specs: one}, Command{Op: OpAcquire, Session: 2, Specs: one, Wait: Forever})
		}
		return Command{Op: OpGuard, Nonce: Nonce{Lo: 1}, Specs: []LockSpec{{Name: "1"}, {Name: "2"}, {Name: "3"}}}
	}},
	{OpConfirm, "key of a lock that was re-entered 1,000 times", func(c *costs) Command {
		c.do(Command{Op: OpGuard, Nonce: Nonce{Lo: 1}, Specs: []LockSpec{{Name: "n"}}})
		enter := Command{Op: OpAcquire, Session: 1, Owner: "me", Specs: names(1, Exclusive), Wait: Forever}
		c.do(enter)
		c.s.Apply(c.s.Applied()+1, 1, &Entry{Term: 1, Now: Instant(Second)})
		confirm := Command{
			Op: OpConfirm, Nonce: Nonce{Lo: 1}, Specs: names(1, Exclusive), Turn: c.s.lastWaiter, Since: Instant(Second),
			MaxHold: 20 * Second,
		}
		c.do(confirm)
		for range ReentryMax - 1 {
			c.do(enter)
		}
		c.vary = func(n int, next *Command) { next.MaxHold = 30*Second + Duration(n) }
		confirm.MaxHold = 30 * Second
		return confirm
	}},
	{OpRecover, "part of a backup", func(c *costs) Command {
		c.vary = func(n int, next *Command) {
			var ops []keyspace.Op
			for i := range keyspace.OpsMax {
				ops = append(ops, put(fmt.Sprintf("k/%d/%d", n, i), "", 0))
			}
			next.Nonce.Lo, next.Body = uint64(n), string(AppendKeyspaceRequest(nil, thenRequest(ops...)))
		}
		return Command{Op: OpRecover, Nonce: Nonce{Hi: 1}, Past: &Past{Epoch: 2}, MaxHold: Forever}
	}},
	{OpKeyspace, "first of 2,000 large values, as often as possible", func(c *costs) Command {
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
	{OpKeyspace, "comparison of 2,000 large values, as often as possible", func(c *costs) Command {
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
	{OpKeyspace, "large answer", func(c *costs) Command {
		c.large(3)
		return c.keyspace(thenRequest(put("x", "", 0),
			keyspace.Op{Kind: keyspace.Get, Interval: keyspace.Interval{Key: "v/", End: "v0"}}))
	}},
	{OpKeyspace, "renewal of 4,096 leases", func(c *costs) Command {
		r := &keyspace.Request{Kind: keyspace.Renew}
		for i := range keyspace.RenewalsMax {
			c.do(c.keyspace(&keyspace.Request{Kind: keyspace.Grant, Lease: keyspace.LeaseID(i + 1), TTL: 1000}))
			r.Renewals = append(r.Renewals, keyspace.Renewal{Lease: keyspace.LeaseID(i + 1)})
		}
		c.s.Apply(c.s.Applied()+1, 1, &Entry{Term: 1, Now: Instant(Second)})
		return c.keyspace(r)
	}},
	{OpRelease, "release of a prefix behind which 30,000 names wait", func(c *costs) Command {
		g := c.do(Command{Op: OpAcquire, Session: 1, Specs: prefixSpec("p/")}).Grant
		for i := range 30_000 {
			c.do(Command{Op: OpAcquire, Session: 2, Specs: nameBelow(i), Wait: Forever})
		}
		return Command{Op: OpRelease, Session: 1, Grant: g}
	}},
	{OpAcquire, "acquire of 64 names, each below 8 held prefixes, within 64 grants", func(c *costs) Command {
		next := Command{Op: OpAcquire, Session: 2, Specs: names(SpecsMax, Shared), Wait: Forever, Detect: true}
		for i := range WithinMax {
			g := c.do(Command{Op: OpAcquire, Session: 3, Specs: nameBelow(i)}).Grant
			next.Within = append(next.Within, GrantRef{Session: 3, Grant: g, Proof: Secret{1}.Proof()})
		}
		for i := range next.Specs {
			for range PrefixDepthMax {
				next.Specs[i].Name += "/"
				c.do(Command{Op: OpAcquire, Session: 1, Specs: prefixSpec(next.Specs[i].Name)})
			}
			next.Specs[i].Name += "x"
		}
		return next
	}},
	{OpKeep, "keep of 64 names that are wanted", func(c *costs) Command {
		var grants []GrantID
		for i := range 100 {
			r := c.do(Command{Op: OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: names(64, Shared)})
			grants = append(grants, r.Grant)
		}
		c.do(Command{Op: OpAcquire, Session: 2, Specs: names(64, Exclusive), Wait: Forever})
		c.vary = func(n int, next *Command) { next.Grant = grants[n%len(grants)] }
		return Command{Op: OpKeep, Session: 1}
	}},
	{OpRecall, "recall of 10,000 cached readers", func(c *costs) Command {
		c.cache(10_000, func(int) []LockSpec { return names(1, Shared) })
		return Command{Op: OpRecall, Session: 3, Specs: names(1, Exclusive)}
	}},
}

// attachWithWaits gives session 1 as many waits as can be skipped, and returns its disconnect.
func (c *costs) attachWithWaits() Command {
	c.do(Command{Op: OpAttach, Session: 1, Incarnation: 1, Seq: 1, Secret: Secret{1}, Nonce: Nonce{Lo: 1}})
	for _, name := range names(disconnectedWaitsMax, Exclusive) {
		one := []LockSpec{name}
		c.do(Command{Op: OpAcquire, Session: 2, Specs: one},
			Command{Op: OpAcquire, Session: 1, Specs: one, Wait: Forever})
	}
	return Command{Op: OpDisconnect, Nonce: Nonce{Lo: 2}, For: 1, Proof: 1}
}

// events has session 1 get events that it does not acknowledge.
func (c *costs) events(n int) {
	g := c.do(Command{Op: OpAcquire, Session: 2, Specs: names(1, Exclusive)}).Grant
	for i := range n {
		c.do(Command{Op: OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: names(1, Shared), Wait: Forever})
	}
	c.do(Command{Op: OpRelease, Session: 2, Grant: g})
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
	t.Parallel()
	var tested [opEnd]bool
	for _, row := range costly {
		tested[row.op] = true
		t.Run(row.name, func(t *testing.T) {
			c := newCosts()
			command := row.prepare(c)
			all := []Command{}
			for size := 0; len(all) < CommandsMax && size < EntrySizeMax; {
				next := command
				if c.vary != nil {
					c.vary(len(all), &next)
				}
				c.number(&next)
				all = append(all, next)
				size += len(AppendCommand(nil, &next))
			}
			most, longest, worst := 0, time.Duration(0), 0.0
			apply := func() (first Result) {
				began := time.Now()
				first = c.apply(all...)
				took := time.Since(began)
				most, longest = max(most, c.s.Steps()), max(longest, took)
				if c.s.Steps() > StepsMax/10 {
					worst = max(worst, float64(took)/float64(c.s.Steps()))
				}
				return first
			}
			if r := apply(); r.Status != StatusOK && r.Status != StatusQueued {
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
			c.s.now += Instant(2 * Hour)
			expired := expire()
			t.Logf("%6d steps, %5.1f ms, %4.0f ns a step; %d commands in the first entry, %d entries later, %d "+
				"until all has expired",
				most, float64(longest)/1e6, worst, ran, later, expired)
			if most > 3*StepsMax/2 {
				t.Errorf("an entry takes %d steps, and the limit is %d", most, StepsMax)
			}
		})
	}
	for op := Op(1); op < opEnd; op++ {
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
		Command{Op: OpAcquire, Session: 1, Specs: names(1, Exclusive)}
	c.number(&first)
	c.number(&second)
	e := &Entry{Term: 1, Commands: []Command{first, second}}
	own, others := slices.Clone(c.s.Apply(c.s.applied+1, 1, e)), replica.Apply(replica.applied+1, 1, e)
	if !slices.Equal(own, others) || len(own) != 2 {
		t.Errorf("outcomes:\n%+v\nof a node that has not read:\n%+v", own, others)
	}
}

// TestOldAcquiresCount: three sessions each retry an acquire whose response is gone, which scans
// all their grants and events.
func TestOldAcquiresCount(t *testing.T) {
	t.Parallel()
	c := newCosts()
	var all []Command
	for id := SessionID(1); id <= 3; id++ {
		for i := range 60_000 {
			c.do(Command{Op: OpAcquire, Session: id, Owner: fmt.Sprint(i), Specs: names(1, Shared)})
		}
		all = append(all, Command{Op: OpAbandon, Session: id, Target: 59_999})
	}
	c.do(all...)
	if ran := c.s.Ran(); ran != 1 || c.s.Steps() < 60_000 {
		t.Errorf("an entry looks through the grants of %d sessions in %d steps", ran, c.s.Steps())
	}
}

// TestLeasesExpireInPieces: a client has left many leases with as many keys as possible, which are
// all due at the same time.
func TestLeasesExpireInPieces(t *testing.T) {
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
	c.s.now += Instant(100 * Second)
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
