package fsm

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// TestViewBesideApply reads Views in other goroutines while Apply changes the state.
func TestViewBesideApply(t *testing.T) {
	s := New()
	var open, work Entry
	for i := range 64 {
		open.Commands = append(open.Commands, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(i)}, TTL: api.Hour})
	}
	s.Apply(1, 0, &open)
	var readers sync.WaitGroup
	for round := range 60 {
		work.Now += api.Instant(api.Second)
		work.Commands = work.Commands[:0]
		for i := range 64 {
			c := api.Command{Session: api.SessionID(i + 1), Seq: api.Seq(round + 1), Mark: api.Seq(round + 1)}
			switch (round + i) % 4 {
			case 0:
				c.Op, c.Grant = api.OpRelease, s.lastGrant-api.GrantID(i)
			case 1:
				c.Op = api.OpExtend
				c.Grant = s.lastGrant - api.GrantID(i)
				c.MaxHold = api.Hour
			default:
				c.Op = api.OpAcquire
				c.Wait = 5 * api.Second
				c.MaxHold = api.Duration(i%7) * api.Second
				c.Specs = []api.LockSpec{{Name: fmt.Sprint("n", i*round%50), Kind: api.KindLock, Mode: api.Exclusive}}
			}
			work.Commands = append(work.Commands, c)
		}
		s.Apply(api.Index(round+2), 0, &work)
		v, want := s.View(), snapshot(t, s)
		readers.Go(func() {
			for range 4 {
				var b bytes.Buffer
				if _, err := v.WriteTo(&b); err != nil || !bytes.Equal(b.Bytes(), want) {
					t.Errorf("round %d: the view has changed (%v)", round, err)
				}
				locksOf(v)
			}
		})
	}
	readers.Wait()
}

// TestViewTime: a View has the index and time of the state it was made from.
func TestViewTime(t *testing.T) {
	s := exampleState(t)
	v := s.View()
	s.Apply(100, 1, &Entry{Term: 1, Now: api.Instant(api.Hour)})
	if v.Applied() != 8 || v.Now() != api.Instant(7*api.Second) || v.Level() != api.LevelLatest {
		t.Errorf("entry %d, time %d, level %d", v.Applied(), v.Now(), v.Level())
	}
	if s.Applied() != 100 || s.Now() != api.Instant(api.Hour) || s.Level() != api.LevelLatest {
		t.Errorf("entry %d, time %d, level %d", s.Applied(), s.Now(), s.Level())
	}
}

// TestApplyKeepsNothing: Apply keeps no reference to its commands, so the caller may reuse them.
func TestApplyKeepsNothing(t *testing.T) {
	s, other := New(), New()
	scratch := []api.LockSpec{{}}
	apply := func(at api.Index, c api.Command, name string) {
		if c.Op == api.OpAcquire {
			c.Specs = []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}}
		}
		other.Apply(at, 1, &Entry{Commands: []api.Command{c}})
		if c.Op == api.OpAcquire {
			scratch[0] = c.Specs[0]
			c.Specs = scratch
		}
		e := Entry{Commands: []api.Command{c}}
		s.Apply(at, 1, &e)
		e.Commands[0], scratch[0] = api.Command{}, api.LockSpec{Name: "overwritten"}
	}
	apply(1, api.Command{Op: api.OpOpen, TTL: api.Hour}, "")
	apply(2, api.Command{Op: api.OpAcquire, Session: 1, Seq: 1}, "a")
	apply(3, api.Command{Op: api.OpAcquire, Session: 1, Seq: 2, Owner: "o", Wait: api.Forever}, "a")
	if !bytes.Equal(snapshot(t, s), snapshot(t, other)) {
		t.Error("the state changed when the caller reused the command")
	}
}

// TestApplyRefusesOldIndex: Apply panics if the index does not increase, since that is a bug of the
// caller.
func TestApplyRefusesOldIndex(t *testing.T) {
	s := New()
	s.Apply(7, 1, &Entry{})
	for _, at := range []api.Index{7, 6, 0} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("entry %d was applied after entry 7", at)
				}
			}()
			s.Apply(at, 1, &Entry{})
		}()
	}
}

// TestChain: the hash chain covers all outcomes. It is known for the recent indexes, and differs
// forever after one outcome has differed.
func TestChain(t *testing.T) {
	s, other := New(), New()
	if s.Chain() != (Check{}) {
		t.Errorf("a new chain is %v", s.Chain())
	}
	if _, known := s.ChainAt(0); known {
		t.Error("there is a chain before the first entry")
	}
	seen := map[uint64]bool{}
	for i := api.Index(1); i <= 200; i++ {
		e := Entry{Commands: []api.Command{{Op: api.OpRead, Nonce: api.Nonce{Lo: uint64(i)}}}}
		s.Apply(i, 1, &e)
		if i == 150 {
			e.Commands[0].Nonce.Hi++
		}
		other.Apply(i, 1, &e)
		if same := s.Chain() == other.Chain(); same != (i < 150) || seen[s.Chain().Hash] {
			t.Fatalf("entry %d: %v and %v", i, s.Chain(), other.Chain())
		}
		seen[s.Chain().Hash] = true
	}
	for i := api.Index(1); i <= 201; i++ {
		h, known := s.ChainAt(i)
		if known != (i > 200-recentChecks && i <= 200) || known && !seen[h] {
			t.Errorf("entry %d: %x, known %v", i, h, known)
		}
	}
	after := restored(t, s)
	if h, known := after.ChainAt(180); !known || after.Chain() != s.Chain() {
		t.Errorf("restored: %x, %v", h, known)
	}
}

// changeEachField changes every field of a value in turn, including nested ones, and keeps the
// changes. It calls visit with the field's name after each.
func changeEachField(name string, v reflect.Value, visit func(field string)) {
	switch {
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			field := reflect.NewAt(v.Field(i).Type(), v.Field(i).Addr().UnsafePointer()) // it can be private
			changeEachField(name+"."+v.Type().Field(i).Name, field, visit)
		}
		return
	case v.Kind() == reflect.Pointer:
		changeEachField(name, v.Elem(), visit)
		return
	case v.Kind() == reflect.Slice || v.Kind() == reflect.Array:
		changeEachField(name, v.Index(0), visit)
		return
	case v.CanInt():
		v.SetInt(v.Int() + 3)
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.Kind() == reflect.String:
		v.SetString(v.String() + "3")
	default:
		v.SetUint(v.Uint() + 3)
	}
	visit(name)
}

// TestHashCoversOutcome: every field of an outcome changes the hash.
func TestHashCoversOutcome(t *testing.T) {
	o := api.Outcome{}
	seen := map[uint64]string{o.Hash(1): "nothing"}
	changeEachField("outcome", reflect.ValueOf(&o).Elem(), func(field string) {
		if h := o.Hash(1); seen[h] != "" {
			t.Errorf("%s is not in the hash, which is still that of %s", field, seen[h])
		} else {
			seen[h] = field
		}
	})
	if len(seen) < 20 {
		t.Errorf("only %d fields", len(seen)-1)
	}
}

// TestCommandHashCoversContent: the hash of a command covers what it asks for and on whose behalf,
// since a retry must be equal in that. It does not cover the sender or what is acknowledged.
func TestCommandHashCoversContent(t *testing.T) {
	c := api.Command{
		Behalf: api.BehalfAnother, Specs: []api.LockSpec{{}}, Writes: []api.Write{{}}, Within: []api.GrantRef{{}},
		Past: &api.Past{Clusters: []string{""}}, Job: &api.JobReport{Tick: &api.Tick{}}, Manual: &api.ManualHold{},
	}
	covered, before := 0, c.Hash()
	changeEachField("", reflect.ValueOf(&c).Elem(), func(field string) {
		now := c.Hash()
		ofNode := []string{".Job.Tick.Invalid", ".Job.Tick.Cause", ".Job.Tick.Schedule.Rules"}
		if strings.HasPrefix(field, ".Job.Tick.Slot") || slices.Contains(ofNode, field) {
			field = ".Clock" // like that, each node sets it for its own copy
		}
		switch field, _, _ := strings.Cut(field[1:], "."); field {
		case "Session", "Seq", "Mark", "Seen", "Secret", "TTL", "Label", "Identity", "Turn", "Since",
			"Past", "Level", "Clock", "Floor", "Force", "Observed",
			"Detect", "Within": // they only affect deadlock detection
			if now != before {
				t.Errorf("%s is in the hash", field)
			}
		default:
			covered++
			if now == before {
				t.Errorf("%s is not in the hash", field)
			}
		}
		before = now
	})
	if covered < 14 {
		t.Errorf("only %d fields", covered)
	}
}

// TestCommandHashIsNeverReserved: no command has the hash hashAbandoned, which matches every
// command.
func TestCommandHashIsNeverReserved(t *testing.T) {
	texts := []string{"", "a", "b", "1234567", "12345678", "123456789", "1234567812345678", "\x00", "\x00\x00"}
	seen := map[uint64]bool{}
	for _, name := range texts {
		for _, owner := range texts {
			c := api.Command{Op: api.OpAcquire, Owner: owner, Specs: []api.LockSpec{{Name: name}}}
			if h := c.Hash(); h == hashAbandoned || seen[h] {
				t.Errorf("%q by %q has the hash %x", name, owner, h)
			} else {
				seen[h] = true
			}
		}
	}
}

// TestInstantAddSaturates: a deadline in the far future does not overflow into the past.
func TestInstantAddSaturates(t *testing.T) {
	const end = api.Instant(math.MaxInt64)
	for _, c := range []struct {
		from api.Instant
		add  api.Duration
		want api.Instant
	}{
		{0, 5, 5}, {5, -3, 2}, {end, 0, end}, {end, 1, end}, {end - 3, 3, end}, {end - 3, 4, end},
		{1, math.MaxInt64, end}, {0, math.MaxInt64, end}, {7, api.Forever, 6},
	} {
		if got := c.from.Add(c.add); got != c.want {
			t.Errorf("%d + %d is %d, not %d", c.from, c.add, got, c.want)
		}
	}
}

// TestDeadlineAtGreatestInstant: a deadline that was limited to the highest Instant still counts.
func TestDeadlineAtGreatestInstant(t *testing.T) {
	s := New()
	s.Apply(1, 1, &Entry{Term: 1, Now: math.MaxInt64 - 1, Commands: []api.Command{
		{Op: api.OpOpen, TTL: api.TTLMax},
		{
			Op: api.OpAcquire, Session: 1, Seq: 1, MaxHold: api.Hour,
			Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
		},
	}})
	if at, ok := s.NextDeadline(); !ok || at != math.MaxInt64 || s.Check() != nil {
		t.Errorf("due at %d, %v", at, s.Check())
	}
}

// TestToken: a token is positive as an int64.
func TestToken(t *testing.T) {
	wantPrinted(t, "281474976710657 9223372036854775807", tokenStart+1, api.Token(1<<63-1))
	if api.SessionID(1<<63).String() != "9223372036854775808" || api.GrantID(7).String() != "7" {
		t.Error("numbers are decimal")
	}
}

// TestEventsResent: a renewal resends at most EventsResentMax events. The rest follow once the
// first ones are acknowledged.
func TestEventsResent(t *testing.T) {
	s := New()
	e := Entry{Term: 1, Commands: []api.Command{{Op: api.OpOpen, TTL: api.Hour}}}
	const losses = EventsResentMax + 44
	for i := range api.Seq(losses) {
		e.Commands = append(e.Commands, api.Command{
			Op: api.OpAcquire, Session: 1, Seq: i + 1, Mark: i + 1, MaxHold: api.Second,
			Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
		})
	}
	s.Apply(1, 1, &e)
	s.Apply(2, 1, &Entry{Term: 1, Now: api.Instant(api.Second)})
	repeated := func(at api.Index, seen api.EventID) (first, last api.EventID) {
		out := s.Apply(at, 1, &Entry{Term: 1, Commands: []api.Command{
			{Op: api.OpRenew, Session: 1, Seq: 1, Seen: seen},
		}})
		all, _ := s.Undelivered(1, EventsResentMax)
		if len(out) != 1+len(all) {
			t.Errorf("repeats %d, undelivered %d", len(out)-1, len(all))
		}
		return out[1].Event, out[len(out)-1].Event
	}
	if first, last := repeated(3, 0); first != 1 || last != EventsResentMax {
		t.Errorf("events %d to %d", first, last)
	}
	if first, last := repeated(4, EventsResentMax); first != EventsResentMax+1 || last != losses {
		t.Errorf("events %d to %d", first, last)
	}
}

// TestEventsAreResentOnce: a client sends many renewals at a time, and acknowledges nothing. Its
// events are resent once per entry, and again for an attach, whose listener missed earlier
// outcomes.
func TestEventsAreResentOnce(t *testing.T) {
	c := newCosts()
	for i := range 100 {
		c.do(api.Command{Op: api.OpAcquire, Session: 2, Mark: 1, MaxHold: api.Second, Specs: names(1, api.Exclusive)})
		c.s.now += api.Instant(2 * api.Second)
		c.apply()
		if events, _ := c.s.Undelivered(2, 1000); len(events) != i+1 {
			t.Fatalf("%d events", len(events))
		}
	}
	for entry := range 2 {
		var all []api.Command
		for i := range 50 {
			all = append(all, api.Command{Op: api.OpRenew, Session: 2, Seq: api.Seq(50*entry + i + 1)})
		}
		all = append(all, api.Command{Op: api.OpAttach, Session: 2, Seq: 1000, Secret: api.Secret{1}})
		if out := c.s.Apply(c.s.Applied()+1, 1, &Entry{Term: 1, Now: c.s.now, Commands: all}); len(out) != 251 {
			t.Errorf("%d outcomes, want 51 answers and twice 100 events", len(out))
		}
	}
}

// A node can peek for every request. If that cloned a tree, each entry would copy what it modifies.
func TestPeekClonesNothing(t *testing.T) {
	s := New()
	put := keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "k"}}
	s.space.Do(thenRequest(put), 0, (*keyspaceLocks)(s))
	require.NotNil(t, s.Peek().space, "the view has no keyspace")
	if n := testing.AllocsPerRun(100, func() { s.Peek() }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestPageAllocatesOnlyWhatItShows(t *testing.T) {
	const locks = 100
	s := New()
	s.Apply(1, 0, &Entry{Commands: []api.Command{{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Hour}}})
	for i := range locks {
		spec := api.LockSpec{Name: strconv.Itoa(i), Kind: api.KindLock, Mode: api.Exclusive}
		seq := api.Seq(i + 1)
		c := api.Command{Op: api.OpAcquire, Session: 1, Seq: seq, Mark: seq, Specs: []api.LockSpec{spec}}
		s.Apply(api.Index(i+2), 0, &Entry{Commands: []api.Command{c}})
	}
	v := s.View()
	page, _ := v.Locks("", "", locks)
	require.Len(t, page, locks)
	n := testing.AllocsPerRun(10, func() { v.Locks("", "", locks) })
	require.Less(t, n, 1.5*locks, "each lock needs only its list of holders")
}

// availabilityCheck checks that a view says that a name is taken exactly if the state machine would
// not grant it, and that every flip comes with a change.
func (b *history) availabilityCheck() func(*Entry, []api.Outcome) {
	names := []string{"a", "ab", "b", "p"}
	of, taken := b.s, map[string]bool{}
	return func(*Entry, []api.Outcome) {
		if of != b.s { // the cluster was lost
			of, taken = b.s, map[string]bool{}
		}
		for _, name := range names {
			taken[name] = b.checkAvailability(name, taken[name])
		}
	}
}

// checkAvailability returns whether a name is taken for an exclusive lock.
func (b *history) checkAvailability(name string, before bool) bool {
	v := b.s.View()
	full, brief := v.Lock(name), v.Brief().Glance(name)
	isExclusive := func(h api.HolderView) bool { return h.Mode == api.Exclusive }
	if brief.Stored != full.Stored || slices.ContainsFunc(full.Holders[len(brief.Holders):], isExclusive) {
		b.fail("a glance shows %+v of %+v", brief, full)
	}
	wants := []api.LockSpec{
		{Name: name, Kind: api.KindLock, Mode: api.Exclusive, Permits: 0, Limit: 0}, {
			Name: name, Kind: api.KindLock, Mode: api.Shared, Permits: 0, Limit: 0,
		}, {Name: name, Kind: api.KindSemaphore, Mode: api.Counted, Permits: 1, Limit: 3},
	}
	for _, want := range wants {
		admitted, _ := b.s.checkSpec(&request{holder: holder{kind: holderEnd}, turn: turnLast}, &want)
		if a := full.AvailabilityFor(want); a.Taken() == admitted && b.s.backlog.Len() == 0 {
			b.fail("%+v is admitted: %t, but the view says %+v", want, admitted, a)
		}
		if a := brief.AvailabilityFor(want); a.Taken() == admitted && b.s.backlog.Len() == 0 {
			b.fail("%+v is admitted: %t, but a glance says %+v", want, admitted, a)
		}
	}
	taken := full.AvailabilityFor(wants[0]).Taken()
	announces := func(c api.Change) bool {
		return c.Name == name && (c.Grant != 0 || c.Unheld)
	}
	if taken != before && !slices.ContainsFunc(b.s.Changes(), announces) {
		b.fail("%q is now taken: %t, with the changes %+v", name, taken, b.s.Changes())
	}
	return taken
}

func permitsOf(permits, limit api.Permits) api.LockSpec {
	return api.LockSpec{Name: "x", Kind: api.KindSemaphore, Mode: api.Counted, Permits: permits, Limit: limit}
}

// tryAfterView returns whether a view says that a request is taken, and checks that by making it.
func (c *costs) tryAfterView(t *testing.T, want api.LockSpec) (taken bool) {
	t.Helper()
	full, brief := c.s.View().Lock(want.Name), c.s.View().Brief().Summary(want.Name, 1)
	taken = full.AvailabilityFor(want).Taken()
	assert.Equal(t, taken, brief.AvailabilityFor(want).Taken(), "a summary")
	r := c.do(api.Command{Op: api.OpAcquire, Session: 3, Owner: "newcomer", Specs: []api.LockSpec{want}})
	require.Equal(t, taken, r.Status != api.StatusOK, "the acquire's status is %v", r.Status)
	return taken
}

//fault:missing-total-is-room
func TestAvailabilityCountsUnlistedPermits(t *testing.T) {
	const holders, limit = api.ListedMax + 100, 2*(api.ListedMax+100) + 1
	c := newCosts()
	for range holders {
		c.do(api.Command{Op: api.OpAcquire, Session: 1, Specs: []api.LockSpec{permitsOf(2, limit)}})
	}
	withoutTotal := c.s.View().Lock("x")
	withoutTotal.PermitsHeld = 0
	assert.True(t, withoutTotal.Availability().Taken(), "holders without a total prove no room")
	assert.True(t, c.tryAfterView(t, permitsOf(2, limit)))
	assert.False(t, c.tryAfterView(t, permitsOf(1, limit)))
	assert.True(t, c.tryAfterView(t, permitsOf(1, limit)))
}

func TestAvailabilityKnowsTheLimitsInUse(t *testing.T) {
	c := newCosts()
	for i := range api.Permits(LimitsMax) {
		require.False(t, c.tryAfterView(t, permitsOf(1, 100+i)))
	}
	assert.True(t, c.tryAfterView(t, permitsOf(1, 200)))
	assert.False(t, c.tryAfterView(t, permitsOf(1, 101)))
}

// The last reader waits to re-enter, and for another name. It does not keep new readers out.
func TestAvailabilityKnowsAnUnlistedReader(t *testing.T) {
	c, both := newCosts(), names(2, api.Shared)
	c.do(api.Command{Op: api.OpAcquire, Session: 1, Specs: names(2, api.Exclusive)[1:]})
	for i := range api.ListedMax {
		c.do(api.Command{Op: api.OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: both[:1]})
	}
	c.do(api.Command{Op: api.OpAcquire, Session: 2, Owner: "last", Specs: both[:1]})
	queued := c.do(api.Command{Op: api.OpAcquire, Session: 2, Owner: "last", Specs: both, Wait: api.Forever})
	require.Equal(t, api.StatusQueued, queued.Status)
	assert.False(t, c.tryAfterView(t, both[0]))
}

// Absent waiters do not count against yieldingMax.
func TestAvailabilityKnowsWhoYields(t *testing.T) {
	c := newCosts()
	wait := func(id api.SessionID, want api.LockSpec) {
		c.do(api.Command{Op: api.OpAcquire, Session: id, Specs: []api.LockSpec{want}, Wait: api.Forever})
	}
	c.attach()
	wait(2, permitsOf(3, 6))
	for range yieldingMax {
		wait(1, permitsOf(6, 6))
	}
	wait(2, permitsOf(1, 2))
	c.disconnect()
	c.s.now = c.s.now.Add(DisconnectGrace)
	c.do()
	assert.False(t, c.tryAfterView(t, permitsOf(1, 6)))
}
