package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/quota"
	"github.com/lockd-io/lockd/internal/testing/assert"
)

// TestSlotsAreReused: a session's command 1 stays outstanding for a long time, and later ones do
// not wait for it. A client reuses a slot when it is done with the previous command in it. That
// command's delayed duplicate then has no effect, even above the mark, whether it completed, never
// arrived, or waited.
func TestSlotsAreReused(t *testing.T) {
	c := newCosts()
	holds := c.do(Command{
		Op: OpAcquire, Session: 2, Specs: []LockSpec{{Name: "held", Kind: KindLock, Mode: Exclusive}},
	}).Grant
	numbered := func(seq Seq, name string) Command {
		return Command{
			Op: OpAcquire, Session: 1, Incarnation: 1, Seq: seq, Mark: 1, Seen: 1 << 62, Wait: Forever,
			Specs: []LockSpec{{Name: name, Kind: KindLock, Mode: Exclusive}},
		}
	}
	first := numbered(1, "first")
	answered, lost, waits := numbered(2, "answered"), numbered(3, "lost"), numbered(4, "held")
	grant := c.apply(answered).Grant
	if r := c.apply(waits); r.Status != StatusQueued {
		t.Fatalf("%+v", r)
	}
	for seq := Seq(2); seq < 5; seq++ {
		if r := c.apply(numbered(seq+WindowSize, "other")); r.Status != StatusOK {
			t.Fatalf("%+v", r)
		}
	}
	if r := c.apply(waits); r.Status != StatusQueued {
		t.Errorf("a copy of an acquire that waits: %+v", r)
	}
	c.do(Command{Op: OpRelease, Session: 2, Grant: holds})
	c.do(Command{Op: OpRelease, Session: 1, Incarnation: 1, Seq: 6, Mark: 1, Seen: 1 << 62, Grant: grant})
	for _, copied := range []Command{answered, lost, waits} {
		if r := c.apply(copied); r.Status != StatusOldSeq {
			t.Errorf("a late copy of command %d: %+v", copied.Seq, r)
		}
	}
	if r := c.apply(first); r.Status != StatusOK {
		t.Errorf("the first command: %+v", r)
	}
	assert.NoError(t, c.s.Check())
	restored(t, c.s)
}

// A command whose slot a later acquire has taken has no effect, even while that acquire waits: the
// client has given it up, and would not know what it holds.
func TestWaitsTakeTheirSlot(t *testing.T) {
	c := newCosts()
	c.do(Command{Op: OpAcquire, Session: 2, Specs: []LockSpec{{Name: "held", Kind: KindLock, Mode: Exclusive}}})
	numbered := func(seq Seq, name string) Command {
		return Command{
			Op: OpAcquire, Session: 1, Incarnation: 1, Seq: seq, Mark: 1, Wait: Forever,
			Specs: []LockSpec{{Name: name, Kind: KindLock, Mode: Exclusive}},
		}
	}
	later := numbered(2+WindowSize, "held")
	for range 2 {
		if r := c.apply(later); r.Status != StatusQueued || r.Position != 1 {
			t.Fatalf("%+v", r)
		}
	}
	if r := c.apply(numbered(2, "free")); r.Status != StatusOldSeq {
		t.Errorf("a late copy of a command that was given up: %+v", r)
	}
	c.s = restored(t, c.s)
	if r := c.apply(numbered(2, "free")); r.Status != StatusOldSeq {
		t.Errorf("after a restore: %+v", r)
	}
	if r := c.apply(later); r.Status != StatusQueued {
		t.Errorf("the acquire that waits: %+v", r)
	}
}

// Two commands whose seqs are half a window apart make a session's ring grow to its full size, and
// a renewal shrinks it again. An entry runs only as many of them as it has time for.
func TestGrowingWindowsCostSteps(t *testing.T) {
	const sessions, placesMax = 2000, StepsMax
	c := newCosts()
	release := func(id SessionID, seq Seq) Command {
		return Command{Op: OpRelease, Session: id, Incarnation: 1, Seq: seq, Mark: 1, Grant: 1}
	}
	var grow []Command
	for i := range uint64(sessions) {
		id := c.apply(Command{Op: OpOpen, Nonce: Nonce{Hi: i + 1}, TTL: Hour, Identity: "a"}).Session
		c.apply(release(id, 1))
		grow = append(grow, release(id, 1+WindowSize/2))
	}
	c.apply(grow...)
	if places := c.s.quotas.Total(quota.Responses); places > placesMax {
		t.Errorf("an entry of %d steps ran %d commands, which allocated %d places for answers",
			c.s.Steps(), c.s.Ran(), places)
	}
}
