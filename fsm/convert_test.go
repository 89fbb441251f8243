package fsm

import (
	"slices"
	"strconv"
	"testing"
)

// A rig has a state and numbers the commands of its sessions, which have the secret {1}.
type rig struct {
	t   testing.TB
	s   *State
	seq map[SessionID]Seq
}

func newRig(t testing.TB, sessions int) *rig {
	r := &rig{t: t, s: New(), seq: map[SessionID]Seq{}}
	for i := range sessions {
		r.do(Command{Op: OpOpen, Nonce: Nonce{Lo: uint64(i + 1)}, Secret: Secret{1}, TTL: TTLMax})
	}
	return r
}

// do applies an entry, checks the state and its snapshot, and returns the first response.
func (r *rig) do(all ...Command) Result {
	r.t.Helper()
	for i := range all {
		if c := &all[i]; c.Session != 0 {
			r.seq[c.Session]++
			c.Incarnation, c.Seq, c.Mark = 1, r.seq[c.Session], max(100, r.seq[c.Session])-99
		}
	}
	out := r.s.Apply(r.s.Applied()+1, 1, &Entry{Term: 1, Commands: all})
	answer := out[slices.IndexFunc(out, func(o Outcome) bool { return o.Kind == OutcomeResponse })].Result
	if err := r.s.Check(); err != nil {
		r.t.Fatalf("%v after %v", err, all[0].Op)
	}
	restored(r.t, r.s)
	return answer
}

func acquireOf(id SessionID, mode Mode, converts GrantID) Command {
	return Command{
		Op: OpAcquire, Session: id, Specs: []LockSpec{{Name: "x", Kind: KindLock, Mode: mode}}, Converts: converts,
		Wait: Forever,
	}
}

// TestPermitsAreNotConverted: a semaphore's holder is neither a reader nor a writer.
func TestPermitsAreNotConverted(t *testing.T) {
	r := newRig(t, 1)
	c := acquireOf(1, Counted, 0)
	c.Specs[0] = LockSpec{"x", KindSemaphore, Counted, 1, 3}
	r.do(c)
	if got := r.do(acquireOf(1, Exclusive, 1)); got.Status != StatusKindConflict || got.Position != 1 {
		t.Errorf("%+v", got)
	}
}

// TestConversionEndsKey: converting a grant retires its idempotency key, even if the conversion is
// undone.
func TestConversionEndsKey(t *testing.T) {
	for _, key := range []Nonce{{Lo: 1}, Nonce{Lo: 1}.Remembered()} {
		r := newRig(t, 3)
		request := func(from SessionID, mode Mode, converts GrantID, key Nonce) Command {
			c := acquireOf(from, mode, converts)
			c.Behalf, c.For, c.Secret, c.Nonce = BehalfAnother, 2, Secret{1}, key
			return c
		}
		r.do(request(1, Shared, 0, key))
		r.do(request(1, Exclusive, 1, Nonce{Lo: 2}))
		copied := request(3, Shared, 0, key)
		copied.Owner = "another"
		if got := r.do(copied); key.isRemembered() != (got.Status == StatusNotHeld) {
			t.Errorf("a copy gets %+v", got)
		}
		r.do(Command{Op: OpAbandon, Session: 1, Target: 2})
		if got := r.do(Command{Op: OpRelease, Session: 2, Grant: 1}); got.Status != StatusOK {
			t.Errorf("the grant is not back: %+v", got)
		}
	}
}

// TestConversionWithinMany: the converted grant counts as one more enclosing grant.
func TestConversionWithinMany(t *testing.T) {
	r := newRig(t, 2)
	r.do(acquireOf(1, Shared, 0))
	r.do(acquireOf(2, Shared, 0))
	c := acquireOf(1, Exclusive, 1)
	for i := range WithinMax {
		c.Within = append(c.Within, GrantRef{Session: 2, Grant: GrantID(100 + i), Proof: Secret{1}.Proof()})
	}
	if got := r.do(c); got.Status != StatusQueued {
		t.Errorf("%+v", got)
	}
}

// TestConversionWakesItsOwner: the owner also waits for the lock in the new mode, behind another
// waiter. After the conversion, that wait becomes a re-entry.
func TestConversionWakesItsOwner(t *testing.T) {
	r := newRig(t, 3)
	r.do(acquireOf(3, Exclusive, 0))
	r.do(acquireOf(1, Shared, 0))
	r.do(acquireOf(2, Exclusive, 0))
	r.do(acquireOf(1, Exclusive, 0))
	r.do(Command{Op: OpRelease, Session: 3, Grant: 1})
	if got := r.do(acquireOf(1, Exclusive, 2)); got.Status != StatusOK {
		t.Errorf("%+v", got)
	}
	if holders := r.s.View().Lock("x").Holders; len(holders) != 1 || holders[0].Count != 2 {
		t.Errorf("%+v", holders)
	}
}

// TestConversionWithManyWithin: a grant has so many nested waits that moving them on every
// conversion in an entry would take too long.
func TestConversionWithManyWithin(t *testing.T) {
	r := newRig(t, 2)
	r.do(acquireOf(1, Exclusive, 0))
	waits := make([]Command, CommandsMax)
	for i := range waits {
		waits[i] = acquireOf(2, Exclusive, 0)
		waits[i].Owner = strconv.Itoa(i)
		waits[i].Within = []GrantRef{{Session: 1, Grant: 1, Proof: Secret{1}.Proof()}}
	}
	r.do(waits...)
	r.do(acquireOf(1, Exclusive, 1), acquireOf(1, Exclusive, 2))
	left := 0
	r.s.waitsWithin(GrantRef{Session: 1, Grant: 1}, func(*waiter) bool { left++; return true })
	if moved := len(waits) - left; moved == 0 || moved > deadlockVisitsMax {
		t.Errorf("%d waits were moved", moved)
	}
}

// TestReleaseDuringConversion: a client that got no response to its upgrade releases the original
// grant. Nothing remains when the upgrade is abandoned.
func TestReleaseDuringConversion(t *testing.T) {
	r := newRig(t, 2)
	request := func(c Command) Command {
		c.Behalf, c.For, c.Secret = BehalfAnother, 2, Secret{1}
		return c
	}
	r.do(request(acquireOf(1, Shared, 0)))
	r.do(request(acquireOf(1, Exclusive, 1)))
	if got := r.do(request(Command{Op: OpRelease, Session: 1, Grant: 1, Specs: []LockSpec{{Name: "x"}}})); got.Status !=
		StatusNotHeld {
		t.Errorf("%+v", got)
	}
	r.do(Command{Op: OpAbandon, Session: 1, Target: 2})
	if l := r.s.View().Lock("x"); l.Holds > 0 {
		t.Errorf("%+v", l.Holders)
	}
}
