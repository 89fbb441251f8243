package fsm

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/quota"
	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// TestKeptEventsCount: a client lets waits time out, and acknowledges none of these events. They
// count like grants, so that another session does not help it, until it acknowledges them or its
// session ends.
func TestKeptEventsCount(t *testing.T) {
	s, seqs := New(), map[SessionID]Seq{}
	apply := func(c Command) Result {
		if c.Op != OpOpen {
			seqs[c.Session]++
			c.Incarnation, c.Seq, c.Mark = 1, seqs[c.Session], seqs[c.Session]
		}
		out := s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.now.Add(10 * Millisecond), Commands: []Command{c}})
		return out[slices.IndexFunc(out, func(o Outcome) bool { return o.Kind == OutcomeResponse })].Result
	}
	for i, by := range []string{"a", "a", "b"} {
		apply(Command{Op: OpOpen, Nonce: Nonce{Lo: uint64(i + 1)}, TTL: Hour, Identity: by})
	}
	want := []LockSpec{{Name: "x", Kind: KindLock, Mode: Exclusive}}
	held := apply(Command{Op: OpAcquire, Session: 3, Specs: want})
	others := quota.GrantsMax - quota.GrantsMax/20
	s.quotas.Add(nil, quota.Grants, others)

	wait := func(id SessionID, seen EventID) Status {
		return apply(Command{Op: OpAcquire, Session: id, Seen: seen, Owner: "o", Wait: Millisecond, Specs: want}).Status
	}
	events, last := 0, StatusQueued
	for ; last == StatusQueued && events < 10_000; events++ {
		last = wait(1, 0)
	}
	if last != StatusLimit || events < 100 {
		t.Fatalf("after %d waits: %v", events, last)
	}
	if got := wait(2, 0); got != StatusLimit {
		t.Errorf("another session of the identity: %v", got)
	}
	if got := apply(Command{
		Op: OpAcquire, Session: 2, Specs: []LockSpec{{Name: "y", Kind: KindLock, Mode: Exclusive}},
	}).Status; got != StatusLimit {
		t.Errorf("a free lock, whose loss would be an event, too: %v", got)
	}
	if got := apply(Command{Op: OpRelease, Session: 3, Grant: held.Grant}).Status; got != StatusOK {
		t.Errorf("a release: %v", got)
	}
	apply(Command{Op: OpAcquire, Session: 3, Specs: want})
	if got := wait(1, EventID(events)); got != StatusQueued {
		t.Errorf("after the events were acknowledged: %v", got)
	}
	s.quotas.Add(nil, quota.Grants, -others)
	assert.NoError(t, s.Check())
	wait(1, 0)
	apply(Command{Op: OpClose, Session: 1})
	if used := s.quotas.Used(s.quotas.Identify("a"), quota.Grants); used != 0 || s.Check() != nil {
		t.Errorf("%d events of an ended session count: %v", used, s.Check())
	}
}

// TestKeptDeadlocksAreSmall: a deadlock rejection describes the whole cycle. A client that
// acknowledges none of them must not fill every node's memory, so a retry gets the status without
// the cycle.
func TestKeptDeadlocksAreSmall(t *testing.T) {
	p := newLockers(t, 0)
	long := strings.Repeat("n", NameSizeMax-1)
	acquire := func(id SessionID, name string) Command {
		return p.numbered(id, Command{
			Op: OpAcquire, Wait: Forever, Detect: true, Specs: []LockSpec{{Name: long + name, Kind: KindLock, Mode: Exclusive}},
		})
	}
	apply(p.s, acquire(1, "a"))
	apply(p.s, acquire(2, "b"))
	apply(p.s, acquire(1, "b"))
	refused := acquire(2, "a")
	first := apply(p.s, refused)
	if links, ok := DecodeLinks(first.Body); first.Status != StatusDeadlock || !ok || len(links) != 2 {
		t.Fatalf("%v, %d links", first.Status, len(links))
	}
	again := apply(p.s, refused)
	if again.Status != StatusDeadlock || again.Index != first.Index || len(again.Body) > 1 {
		t.Errorf("a retry: %v of entry %d, with %d bytes", again.Status, again.Index, len(again.Body))
	}
}

// TestKeptResponsesCount: two unacknowledged responses can make a session allocate WindowSize
// slots. One identity must not fill every node's memory with such sessions. The one that exceeds
// the quota is fenced, but keeps its locks until its TTL expires, since its client still relies on
// them.
func TestKeptResponsesCount(t *testing.T) {
	t.Parallel()
	s := New()
	apply := func(c Command) Status {
		out := s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.now.Add(Millisecond), Commands: []Command{c}})
		return out[slices.IndexFunc(out, func(o Outcome) bool { return o.Kind == OutcomeResponse })].Result.Status
	}
	send := func(id SessionID, c Command) Status {
		c.Session, c.Incarnation = id, 1
		return apply(c)
	}
	release := func(id SessionID, seq Seq) Status {
		return send(id, Command{Op: OpRelease, Seq: seq, Mark: 1, Grant: 1 << 40})
	}
	acquire := func(id SessionID, seq Seq, name SessionID) Status {
		return send(id, Command{
			Op: OpAcquire, Seq: seq, Mark: 1, Specs: []LockSpec{{Name: name.String(), Kind: KindLock, Mode: Exclusive}},
		})
	}
	open := func(id SessionID, by string) {
		if got := apply(Command{Op: OpOpen, Nonce: Nonce{Lo: uint64(id)}, TTL: Hour, Identity: by}); got != StatusOK {
			t.Fatal(got)
		}
		acquire(id, 1, id)
	}
	open(1, "b")
	greedy := SessionID(2)
	for ; ; greedy++ {
		open(greedy, "a")
		if greedy > 2*quota.ResponsesMax/WindowSize {
			t.Fatalf("an identity may have %d sessions with %d places each", greedy, WindowSize)
		}
		release(greedy, 1+WindowSize/2)
		if release(greedy, 2) == StatusSessionGone {
			break
		}
	}
	if got := release(greedy-1, 3); got != StatusNotHeld {
		t.Errorf("a session that was there before: %v", got)
	}
	release(1, 1+WindowSize/2)
	if release(1, 2) != StatusNotHeld {
		t.Error("another identity cannot use its session")
	}

	// A node that restores the snapshot decides the same.
	s, err := Restore(bytes.NewReader(snapshot(t, s)))
	require.NoError(t, err)
	places := func() int { return s.quotas.Used(s.quotas.Identify("a"), quota.Responses) }
	before := places()
	send(greedy-1, Command{Op: OpRenew, Seq: 1, Mark: 2 + WindowSize/2})
	if after := places(); after != before-(WindowSize-freeSlots) {
		t.Errorf("%d places before a renewal that acknowledges all, %d after it", before, after)
	}
	if got := acquire(1, 4, greedy); got != StatusBusy {
		t.Errorf("the lock of the session that is fenced: %v", got)
	}
	renew := func(id SessionID) Command { return Command{Op: OpRenew, Session: id, Incarnation: 1, Seq: 2} }
	s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.now.Add(Hour - Second), Commands: []Command{renew(1), renew(greedy)}})
	for range 100 { // an entry ends some sessions
		s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.now.Add(Second)})
	}
	if got := acquire(1, 5, greedy); got != StatusOK {
		t.Errorf("that lock after its TTL: %v", got)
	}
	assert.NoError(t, s.Check())
}
