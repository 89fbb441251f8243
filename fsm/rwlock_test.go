package fsm

import (
	"slices"
	"strconv"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// A rig has a state and numbers the commands of its sessions, which have the secret {1}.
type rig struct {
	t   testing.TB
	s   *State
	seq map[api.SessionID]api.Seq
}

func newRig(t testing.TB, sessions int) *rig {
	r := &rig{t: t, s: New(), seq: map[api.SessionID]api.Seq{}}
	for i := range sessions {
		r.do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(i + 1)}, Secret: api.Secret{1}, TTL: api.TTLMax})
	}
	return r
}

// do applies an entry, checks the state and its snapshot, and returns the first response.
func (r *rig) do(all ...api.Command) api.Result {
	r.t.Helper()
	for i := range all {
		if c := &all[i]; c.Session != 0 {
			r.seq[c.Session]++
			c.Seq = r.seq[c.Session]
			c.Mark = max(100, r.seq[c.Session]) - 99
		}
	}
	out := r.s.Apply(r.s.Applied()+1, 1, &Entry{Term: 1, Commands: all})
	answer := out[slices.IndexFunc(out, func(o api.Outcome) bool { return o.Kind == api.OutcomeResponse })].Result
	if err := r.s.Check(); err != nil {
		r.t.Fatalf("%v after %v", err, all[0].Op)
	}
	restored(r.t, r.s)
	return answer
}

func acquireOf(id api.SessionID, mode api.Mode, converts api.GrantID) api.Command {
	return api.Command{
		Op: api.OpAcquire, Session: id, Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: mode}},
		Converts: converts,
		Wait:     api.Forever,
	}
}

// TestPermitsAreNotConverted: a semaphore's holder is neither a reader nor a writer.
func TestPermitsAreNotConverted(t *testing.T) {
	r := newRig(t, 1)
	c := acquireOf(1, api.Counted, 0)
	c.Specs[0] = api.LockSpec{Name: "x", Kind: api.KindSemaphore, Mode: api.Counted, Permits: 1, Limit: 3}
	r.do(c)
	if got := r.do(acquireOf(1, api.Exclusive, 1)); got.Status != api.StatusKindConflict || got.Raw().Position != 1 {
		t.Errorf("got %+v; want StatusKindConflict for the first name", got)
	}
}

// TestConversionEndsKey: converting a grant retires its idempotency key, even if the conversion is
// undone.
func TestConversionEndsKey(t *testing.T) {
	for _, key := range []api.Nonce{{Lo: 1}, api.Nonce{Lo: 1}.Remembered()} {
		r := newRig(t, 3)
		request := func(from api.SessionID, mode api.Mode, converts api.GrantID, key api.Nonce) api.Command {
			c := acquireOf(from, mode, converts)
			c.Behalf = api.BehalfAnother
			c.For = 2
			c.Secret = api.Secret{1}
			c.Nonce = key
			return c
		}
		r.do(request(1, api.Shared, 0, key))
		r.do(request(1, api.Exclusive, 1, api.Nonce{Lo: 2}))
		copied := request(3, api.Shared, 0, key)
		copied.Owner = "another"
		if got := r.do(copied); key.IsRemembered() != (got.Status == api.StatusNotHeld) {
			t.Errorf("a copy gets %+v", got)
		}
		r.do(api.Command{Op: api.OpAbandon, Session: 1, Target: 2})
		if got := r.do(api.Command{Op: api.OpRelease, Session: 2, Grant: 1}); got.Status != api.StatusOK {
			t.Errorf("the grant is not back: %+v", got)
		}
	}
}

// TestConversionWithinMany: the converted grant counts as one more enclosing grant.
func TestConversionWithinMany(t *testing.T) {
	r := newRig(t, 2)
	r.do(acquireOf(1, api.Shared, 0))
	r.do(acquireOf(2, api.Shared, 0))
	c := acquireOf(1, api.Exclusive, 1)
	for i := range api.WithinMax {
		c.Within = append(c.Within, api.GrantRef{Session: 2, Grant: api.GrantID(100 + i), Proof: api.Secret{1}.Proof()})
	}
	if got := r.do(c); got.Status != api.StatusQueued {
		t.Errorf("got %+v; want StatusQueued", got)
	}
}

// TestConversionWakesItsOwner: the owner also waits for the lock in the new mode, behind another
// waiter. After the conversion, that wait becomes a re-entry.
func TestConversionWakesItsOwner(t *testing.T) {
	r := newRig(t, 3)
	r.do(acquireOf(3, api.Exclusive, 0))
	r.do(acquireOf(1, api.Shared, 0))
	r.do(acquireOf(2, api.Exclusive, 0))
	r.do(acquireOf(1, api.Exclusive, 0))
	r.do(api.Command{Op: api.OpRelease, Session: 3, Grant: 1})
	if got := r.do(acquireOf(1, api.Exclusive, 2)); got.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", got)
	}
	if holders := r.s.View().Lock("x").Holders; len(holders) != 1 || holders[0].Count != 2 {
		t.Errorf("got %+v; want one holder with two grants", holders)
	}
}

// TestConversionWithManyWithin: a grant has so many nested waits that moving them on every
// conversion in an entry would take too long.
func TestConversionWithManyWithin(t *testing.T) {
	r := newRig(t, 2)
	r.do(acquireOf(1, api.Exclusive, 0))
	waits := make([]api.Command, CommandsMax)
	for i := range waits {
		waits[i] = acquireOf(2, api.Exclusive, 0)
		waits[i].Owner = strconv.Itoa(i)
		waits[i].Within = []api.GrantRef{{Session: 1, Grant: 1, Proof: api.Secret{1}.Proof()}}
	}
	r.do(waits...)
	r.do(acquireOf(1, api.Exclusive, 1), acquireOf(1, api.Exclusive, 2))
	left := 0
	r.s.waitsWithin(api.GrantRef{Session: 1, Grant: 1}, func(*waiter) bool { left++; return true })
	if moved := len(waits) - left; moved == 0 || moved > deadlockVisitsMax {
		t.Errorf("%d waits were moved", moved)
	}
}

// TestReleaseDuringConversion: a client that got no response to its upgrade releases the original
// grant. Nothing remains when the upgrade is abandoned.
func TestReleaseDuringConversion(t *testing.T) {
	r := newRig(t, 2)
	request := func(c api.Command) api.Command {
		c.Behalf = api.BehalfAnother
		c.For = 2
		c.Secret = api.Secret{1}
		return c
	}
	r.do(request(acquireOf(1, api.Shared, 0)))
	r.do(request(acquireOf(1, api.Exclusive, 1)))
	if got := r.do(request(api.Command{
		Op: api.OpRelease, Session: 1, Grant: 1, Specs: []api.LockSpec{{Name: "x"}},
	})); got.Status !=
		api.StatusNotHeld {
		t.Errorf("got %+v; want StatusNotHeld", got)
	}
	r.do(api.Command{Op: api.OpAbandon, Session: 1, Target: 2})
	if l := r.s.View().Lock("x"); l.Holds > 0 {
		t.Errorf("got %+v; want no holder", l.Holders)
	}
}
