package fsm

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/test/kit"
)

// TestKeptEventsCount: a client lets waits time out, and acknowledges none of these events. They
// count like grants, so that another session does not help it, until it acknowledges them or its
// session ends.
func TestKeptEventsCount(t *testing.T) {
	s, seqs := New(), map[api.SessionID]api.Seq{}
	apply := func(c api.Command) api.Result {
		if c.Op != api.OpOpen {
			seqs[c.Session]++
			c.Seq = seqs[c.Session]
			c.Mark = seqs[c.Session]
		}
		out := s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.now.Add(10 * api.Millisecond), Commands: []api.Command{c}})
		return out[slices.IndexFunc(out, func(o api.Outcome) bool { return o.Kind == api.OutcomeResponse })].Result
	}
	for i, by := range []string{"a", "a", "b"} {
		apply(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(i + 1)}, TTL: api.Hour, Identity: by})
	}
	want := []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}}
	held := apply(api.Command{Op: api.OpAcquire, Session: 3, Specs: want})
	others := quota.GrantsMax - quota.GrantsMax/20
	s.quotas.Add(nil, quota.Grants, others)

	wait := func(id api.SessionID, seen api.EventID) api.Status {
		return apply(api.Command{
			Op: api.OpAcquire, Session: id, Seen: seen, Owner: "o", Wait: api.Millisecond, Specs: want,
		}).Status
	}
	events, last := 0, api.StatusQueued
	for ; last == api.StatusQueued && events < 10_000; events++ {
		last = wait(1, 0)
	}
	if last != api.StatusLimit || events < 100 {
		t.Fatalf("after %d waits: %v", events, last)
	}
	if got := wait(2, 0); got != api.StatusLimit {
		t.Errorf("another session of the identity: %v", got)
	}
	if got := apply(api.Command{
		Op: api.OpAcquire, Session: 2, Specs: []api.LockSpec{{Name: "y", Kind: api.KindLock, Mode: api.Exclusive}},
	}).Status; got != api.StatusLimit {
		t.Errorf("a free lock, whose loss would be an event, too: %v", got)
	}
	if got := apply(api.Command{Op: api.OpRelease, Session: 3, Grant: held.Grant}).Status; got != api.StatusOK {
		t.Errorf("a release: %v", got)
	}
	apply(api.Command{Op: api.OpAcquire, Session: 3, Specs: want})
	if got := wait(1, api.EventID(events)); got != api.StatusQueued {
		t.Errorf("after the events were acknowledged: %v", got)
	}
	s.quotas.Add(nil, quota.Grants, -others)
	assert.NoError(t, s.Check())
	wait(1, 0)
	apply(api.Command{Op: api.OpClose, Session: 1})
	if used := s.quotas.Used(s.quotas.Identify("a"), quota.Grants); used != 0 || s.Check() != nil {
		t.Errorf("%d events of an ended session count: %v", used, s.Check())
	}
}

// TestKeptDeadlocksAreSmall: a deadlock rejection describes the whole cycle. A client that
// acknowledges none of them must not fill every node's memory, so a retry gets the status without
// the cycle.
func TestKeptDeadlocksAreSmall(t *testing.T) {
	p := newLockers(t, 0)
	long := strings.Repeat("n", api.NameSizeMax-1)
	acquire := func(id api.SessionID, name string) api.Command {
		return p.numbered(id, api.Command{
			Op: api.OpAcquire, Wait: api.Forever, Detect: true,
			Specs: []api.LockSpec{{Name: long + name, Kind: api.KindLock, Mode: api.Exclusive}},
		})
	}
	apply(p.s, acquire(1, "a"))
	apply(p.s, acquire(2, "b"))
	apply(p.s, acquire(1, "b"))
	refused := acquire(2, "a")
	first := apply(p.s, refused)
	if links, ok := first.Cycle(); first.Status != api.StatusDeadlock || !ok || len(links) != 2 {
		t.Fatalf("%v, %d links", first.Status, len(links))
	}
	again := apply(p.s, refused)
	if again.Status != api.StatusDeadlock || again.Index != first.Index || len(again.Raw().Body) > 1 {
		t.Errorf("a retry: %v of entry %d, with %d bytes", again.Status, again.Index, len(again.Raw().Body))
	}
}

// TestKeptResponsesCount: two unacknowledged responses can make a session allocate WindowSize
// slots. One identity must not fill every node's memory with such sessions. The one that exceeds
// the quota is fenced, but keeps its locks until its TTL expires, since its client still relies on
// them.
func TestKeptResponsesCount(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	s := New()
	apply := func(c api.Command) api.Status {
		out := s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.now.Add(api.Millisecond), Commands: []api.Command{c}})
		return out[slices.IndexFunc(out, func(o api.Outcome) bool { return o.Kind == api.OutcomeResponse })].Result.Status
	}
	send := func(id api.SessionID, c api.Command) api.Status {
		c.Session = id
		return apply(c)
	}
	release := func(id api.SessionID, seq api.Seq) api.Status {
		return send(id, api.Command{Op: api.OpRelease, Seq: seq, Mark: 1, Grant: 1 << 40})
	}
	acquire := func(id api.SessionID, seq api.Seq, name api.SessionID) api.Status {
		return send(id, api.Command{
			Op: api.OpAcquire, Seq: seq, Mark: 1,
			Specs: []api.LockSpec{{Name: name.String(), Kind: api.KindLock, Mode: api.Exclusive}},
		})
	}
	open := func(id api.SessionID, by string) {
		if got := apply(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(id)}, TTL: api.Hour, Identity: by}); got !=
			api.StatusOK {
			t.Fatalf("got %v; want %v", got, api.StatusOK)
		}
		acquire(id, 1, id)
	}
	open(1, "b")
	greedy := api.SessionID(2)
	for ; ; greedy++ {
		open(greedy, "a")
		if greedy > 2*quota.ResponsesMax/api.WindowSize {
			t.Fatalf("an identity may have %d sessions with %d places each", greedy, api.WindowSize)
		}
		release(greedy, 1+api.WindowSize/2)
		if release(greedy, 2) == api.StatusSessionGone {
			break
		}
	}
	if got := release(greedy-1, 3); got != api.StatusNotHeld {
		t.Errorf("a session that was there before: %v", got)
	}
	release(1, 1+api.WindowSize/2)
	if release(1, 2) != api.StatusNotHeld {
		t.Error("another identity cannot use its session")
	}

	// A node that restores the snapshot decides the same.
	s, err := Restore(bytes.NewReader(snapshot(t, s)))
	require.NoError(t, err)
	places := func() int { return s.quotas.Used(s.quotas.Identify("a"), quota.Responses) }
	before := places()
	send(greedy-1, api.Command{Op: api.OpRenew, Seq: 1, Mark: 2 + api.WindowSize/2})
	if after := places(); after != before-(api.WindowSize-freeSlots) {
		t.Errorf("%d places before a renewal that acknowledges all, %d after it", before, after)
	}
	if got := acquire(1, 4, greedy); got != api.StatusBusy {
		t.Errorf("the lock of the session that is fenced: %v", got)
	}
	renew := func(id api.SessionID) api.Command {
		return api.Command{Op: api.OpRenew, Session: id, Seq: 2}
	}
	s.Apply(s.Applied()+1, 1, &Entry{
		Term: 1, Now: s.now.Add(api.Hour - api.Second), Commands: []api.Command{renew(1), renew(greedy)},
	})
	for range 100 { // an entry ends some sessions
		s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.now.Add(api.Second)})
	}
	if got := acquire(1, 5, greedy); got != api.StatusOK {
		t.Errorf("that lock after its TTL: %v", got)
	}
	assert.NoError(t, s.Check())
}
