package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// TestSlotsAreReused: a session's command 1 stays outstanding for a long time, and later ones do
// not wait for it. A client reuses a slot when it is done with the previous command in it. That
// command's delayed duplicate then has no effect, even above the mark, whether it completed, never
// arrived, or waited.
func TestSlotsAreReused(t *testing.T) {
	c := newCosts()
	holds := c.do(api.Command{
		Op: api.OpAcquire, Session: 2, Specs: []api.LockSpec{{Name: "held", Kind: api.KindLock, Mode: api.Exclusive}},
	}).Grant
	numbered := func(seq api.Seq, name string) api.Command {
		return api.Command{
			Op: api.OpAcquire, Session: 1, Seq: seq, Mark: 1, Seen: 1 << 62, Wait: api.Forever,
			Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
		}
	}
	first := numbered(1, "first")
	answered := numbered(2, "answered")
	lost := numbered(3, "lost")
	waits := numbered(4, "held")
	grant := c.apply(answered).Grant
	if r := c.apply(waits); r.Status != api.StatusQueued {
		t.Fatalf("got %+v; want StatusQueued", r)
	}
	for seq := api.Seq(2); seq < 5; seq++ {
		if r := c.apply(numbered(seq+api.WindowSize, "other")); r.Status != api.StatusOK {
			t.Fatalf("got %+v; want StatusOK", r)
		}
	}
	if r := c.apply(waits); r.Status != api.StatusQueued {
		t.Errorf("a copy of an acquire that waits: %+v", r)
	}
	c.do(api.Command{Op: api.OpRelease, Session: 2, Grant: holds})
	c.do(api.Command{Op: api.OpRelease, Session: 1, Seq: 6, Mark: 1, Seen: 1 << 62, Grant: grant})
	for _, copied := range []api.Command{answered, lost, waits} {
		if r := c.apply(copied); r.Status != api.StatusOldSeq {
			t.Errorf("a late copy of command %d: %+v", copied.Seq, r)
		}
	}
	if r := c.apply(first); r.Status != api.StatusOK {
		t.Errorf("the first command: %+v", r)
	}
	assert.NoError(t, c.s.Check())
	restored(t, c.s)
}

// A command whose slot a later acquire has taken has no effect, even while that acquire waits: the
// client has given it up, and would not know what it holds.
func TestWaitsTakeTheirSlot(t *testing.T) {
	c := newCosts()
	c.do(api.Command{
		Op: api.OpAcquire, Session: 2, Specs: []api.LockSpec{{Name: "held", Kind: api.KindLock, Mode: api.Exclusive}},
	})
	numbered := func(seq api.Seq, name string) api.Command {
		return api.Command{
			Op: api.OpAcquire, Session: 1, Seq: seq, Mark: 1, Wait: api.Forever,
			Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
		}
	}
	later := numbered(2+api.WindowSize, "held")
	for range 2 {
		if r := c.apply(later); r.Status != api.StatusQueued || r.QueuePosition() != 1 {
			t.Fatalf("got %+v; want it queued first", r)
		}
	}
	if r := c.apply(numbered(2, "free")); r.Status != api.StatusOldSeq {
		t.Errorf("a late copy of a command that was given up: %+v", r)
	}
	c.s = restored(t, c.s)
	if r := c.apply(numbered(2, "free")); r.Status != api.StatusOldSeq {
		t.Errorf("after a restore: %+v", r)
	}
	if r := c.apply(later); r.Status != api.StatusQueued {
		t.Errorf("the acquire that waits: %+v", r)
	}
}

// Two commands whose seqs are half a window apart make a session's ring grow to its full size, and
// a renewal shrinks it again. An entry runs only as many of them as it has time for.
func TestGrowingWindowsCostSteps(t *testing.T) {
	const sessions, placesMax = 2000, StepsMax
	c := newCosts()
	release := func(id api.SessionID, seq api.Seq) api.Command {
		return api.Command{Op: api.OpRelease, Session: id, Seq: seq, Mark: 1, Grant: 1}
	}
	var grow []api.Command
	for i := range uint64(sessions) {
		id := c.apply(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: i + 1}, TTL: api.Hour, Identity: "a"}).Session
		c.apply(release(id, 1))
		grow = append(grow, release(id, 1+api.WindowSize/2))
	}
	c.apply(grow...)
	if places := c.s.quotas.Total(quota.Responses); places > placesMax {
		t.Errorf("an entry of %d steps ran %d commands, which allocated %d places for answers",
			c.s.Steps(), c.s.Ran(), places)
	}
}

// A renewal frees the ring only once no retry needs it. The size, which snapshots record, stays.
func TestIdleWindowIsVacated(t *testing.T) {
	c := newCosts()
	acquire := func(seq, mark api.Seq) api.Result {
		return c.apply(api.Command{
			Op: api.OpAcquire, Session: 1, Seq: seq, Mark: mark,
			Specs: []api.LockSpec{{Name: string(rune('a' + seq)), Kind: api.KindLock, Mode: api.Exclusive}},
		})
	}
	renew := func(mark api.Seq) {
		c.s.View() // so that the session is copied
		c.apply(api.Command{Op: api.OpRenew, Session: 1, Seq: mark, Mark: mark})
	}
	acquire(1, 1)
	acquire(2, 1)
	third := acquire(3, 1)
	renew(3)
	if r := acquire(3, 1); r.Grant != third.Grant {
		t.Errorf("a retry got %+v, want %+v", r, third)
	}
	renew(4)
	renew(4)
	if w := c.s.session(1).window; w.pieces != nil || w.size() != 4 {
		t.Errorf("idle: %+v", w)
	}
	restored(t, c.s)
	acquire(4, 4)
	if size := c.s.session(1).window.size(); size != 4 {
		t.Errorf("the ring came back with %d slots", size)
	}
}
