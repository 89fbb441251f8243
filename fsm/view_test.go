package fsm

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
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
