package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A session's grants and unacknowledged events share a limit. ReservedSession has none.
func TestSessionHoldsLimit(t *testing.T) {
	for want, ss := range map[string]*session{
		"status 0 0":  {id: 1, grants: api.SessionHoldsMax - 3, events: make([]*event, 1)},
		"limit 65537": {id: 1, grants: api.SessionHoldsMax - 3, events: make([]*event, 2)},
	} {
		c := &api.Command{Specs: names(2, api.Shared)}
		r := New().checkAcquireLimits(ss, nil, c)
		wantPrinted(t, want, r.Status, r.Requested())
		ss.id = api.ReservedSession
		wantPrinted(t, "status 0", New().checkAcquireLimits(ss, nil, c).Status)
	}
}

// Once a queue is half full, an identity may have only as many waiters as there are free positions.
func TestQueueLeavesRoomForOthers(t *testing.T) {
	const half = api.NameWaitersMax / 2
	for _, row := range []struct {
		by             string
		own, free      int
		limit          api.LimitID
		value, allowed int
	}{
		{"a", half + 1, half + 1, 0, 0, 0},
		{"a", half - 1, half, 0, 0, 0},
		{"a", half, half, api.LimitQueueShare, half + 1, half},
		{"a", 9, 5, api.LimitQueueShare, 10, 5},
		{"", half, 1, 0, 0, 0},
		{"", 0, 0, api.LimitNameWaiters, api.NameWaitersMax + 1, 0},
	} {
		s := New()
		by, c := s.quotas.Identify(row.by), &api.Command{Specs: names(1, api.Shared)}
		s.quotas.Add(by, quota.Waiters, row.own)
		s.useLock(&c.Specs[0]).waiting = uint32(api.NameWaitersMax - row.free)
		r := s.checkWaitLimits(&session{}, &request{identity: by}, c)
		var want api.Result
		if row.limit != 0 {
			want = api.OverQuota(row.limit, uint64(row.value), api.Allowance{Identity: row.by, Allowed: uint32(row.allowed)})
			want.Blame(0)
		}
		assert.Equal(t, want, r, "%+v", row)
	}
}

// A session is fenced by the command that grows its window beyond the identity's quota, and not by
// one that merely finds the quota exceeded.
func TestResponseQuotaFences(t *testing.T) {
	s := New()
	play(t, s, "open a identity=i", "open b identity=i", "s1#1 release g1", "s1#17 release g1")
	s.quotas.Add(nil, quota.Responses, quota.ResponsesMax)
	wantPrinted(t, "not_held", play(t, s, "s1#2 release g1", "s1#3 release g1").Status)
	wantPrinted(t, "session_gone", play(t, s, "s1#33 release g1", "s1#4 release g1").Status)
}

// A renewal shrinks a window once the outstanding commands fit into the free slots.
func TestRenewalShrinksWindow(t *testing.T) {
	s := New()
	play(t, s, "open a", "s1#1 release g1", "s1#17 release g1")
	for i, want := range []int{32 - freeSlots, 0} {
		play(t, s, fmt.Sprintf("s1 renew 1 mark=%d", 17-freeSlots+i))
		if got := s.quotas.Total(quota.Responses); got != want {
			t.Errorf("%d slots are charged with %d commands outstanding, want %d", got, freeSlots+1-i, want)
		}
	}
}

// At the limit, a value can still be replaced with one that fits into the freed room.
func TestStoredValueCountsOnce(t *testing.T) {
	s := New()
	store := func(seq int, value string) api.Status {
		return play(t, s, fmt.Sprintf("s1#%d store x within=s1/g1/a value=%s", seq, value)).Status
	}
	play(t, s, "open a", "s1#1 acquire x")
	store(2, "a")
	s.quotas.Add(nil, quota.StoredBytes, quota.StoredBytesMax-s.quotas.Total(quota.StoredBytes)-1)
	wantPrinted(t, "ok limit", store(3, "ab"), store(4, "abc"))
	play(t, s, "s1#5 release g1", "open b identity=b", "s2#1 acquire x") // b has no room, but needs none
	wantPrinted(t, "ok", play(t, s, "s2#2 store x within=s2/g2/b value=cd").Status)
	charged := func() int { return s.quotas.Used(s.quotas.Identify("b"), quota.StoredBytes) }
	wantPrinted(t, "0", charged())
	s.quotas.Add(nil, quota.StoredBytes, -quota.StoredBytesMax/2)
	play(t, s, "s2#3 store x within=s2/g2/b value=ef")
	wantPrinted(t, "103", charged())
}

// Restore accepts each counter's highest value, and nothing beyond its range.
func TestRestoreAtLimits(t *testing.T) {
	for name, set := range map[string]func(s *State, beyond uint8){
		"token": func(s *State, beyond uint8) { s.lastToken = 1<<63 - 1 + api.Token(beyond) },
		"gap":   func(s *State, beyond uint8) { s.gaps = []Gap{{To: s.lastToken + api.Token(beyond)}} },
		"ended session": func(s *State, beyond uint8) {
			s.ended.ReplaceOrInsert(&endedSession{id: s.lastSession + api.SessionID(beyond)})
		},
		"first ended session": func(s *State, beyond uint8) {
			s.ended.ReplaceOrInsert(&endedSession{id: api.SessionID(2 - 2*beyond)})
		},
		"token of a value": func(s *State, beyond uint8) {
			s.putStored(&stored{name: "x", value: "v", token: api.Token(1 - beyond)})
		},
		"limit of a semaphore": func(s *State, beyond uint8) {
			s.useLock(&api.LockSpec{Name: "x", Kind: api.KindSemaphore, Limit: api.Permits(1 - beyond)})
			s.postpone([]wakeup{{name: "x"}})
		},
		"kind of event": func(s *State, beyond uint8) {
			s.addEvent(s.session(1), api.OutcomeRecall+api.OutcomeKind(beyond), 0, api.Result{Status: api.StatusOK})
		},
		"time of a value": func(s *State, beyond uint8) {
			s.putStored(&stored{name: "x", value: "v", token: 1, at: api.Instant(beyond)})
		},
		"kind of holder": func(s *State, beyond uint8) {
			s.postpone([]wakeup{{name: "x", holder: holder{kind: holderEnd - 1 + holderKind(beyond)}}})
		},
	} {
		for beyond, want := range []error{nil, api.ErrCorrupt} {
			s := New()
			play(t, s, "open a", "open b", "s2#1 close")
			set(s, uint8(beyond))
			if _, err := Restore(bytes.NewReader(snapshot(t, s))); !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", name, err, want)
			}
		}
	}
}

type writeCounter struct{ writes, largest int }

func (w *writeCounter) Write(b []byte) (int, error) {
	w.writes, w.largest = w.writes+1, max(w.largest, len(b))
	return len(b), nil
}

// A snapshot is streamed in large writes, and a backup's values are packed into few commands.
func TestBatchSizes(t *testing.T) {
	s, w := storedIn(40, string(make([]byte, api.StoredSizeMax))), new(writeCounter)
	if _, err := s.View().WriteTo(w); err != nil || w.writes > 4 || w.largest > 80<<10 {
		t.Errorf("got %+v, %v; want at most 4 writes of at most 80 KiB", w, err)
	}
	wantPrinted(t, "5 0", len(s.Inheritance()), len(New().Inheritance()))
}

// A lock cycle reuses its objects, and only copies the name.
func TestCycleAllocations(t *testing.T) {
	s := New()
	play(t, s, "open a")
	e := &Entry{Term: 1, Commands: []api.Command{parseCommand(t, "s1#1 acquire name"), parseCommand(t, "s1#1 release g1")}}
	acquire, release := &e.Commands[0], &e.Commands[1]
	if n := testing.AllocsPerRun(100, func() {
		acquire.Seq, acquire.Mark = release.Seq+1, release.Seq+1
		release.Seq, release.Grant = release.Seq+2, s.lastGrant+1
		s.Apply(s.Applied()+1, 1, e)
	}); n > 1 || s.lastGrant < 100 || s.locks.Len() > 0 {
		t.Errorf("%v allocations for each of %d cycles", n, s.lastGrant)
	}
}

// A client at its quota can still replace a Redis key's value with one that is no larger. Another
// identity's value then stays charged to that identity.
func TestKeyValuesAtQuota(t *testing.T) {
	s := New()
	write := func(seq int, by, writes string) string {
		c := parseCommand(t, fmt.Sprintf("s1#%d write %s", seq, writes))
		c.Identity = by
		r := apply(s, c)
		return fmt.Sprint(r.Status, r.Raw().Position, s.quotas.Used(s.quotas.Identify("a"), quota.KeyBytes))
	}
	play(t, s, "open node")
	write(1, "a", "x put=aaa y put=aaa z put=aaa")
	write(2, "", "own put=aaa")
	s.quotas.Add(nil, quota.KeyBytes, quota.KeyBytesMax-s.quotas.Total(quota.KeyBytes)-1)
	wantPrinted(t, "limit 2 9", write(3, "b", "x token=t1 put=bbb y token=t2 put=bbbb"))
	wantPrinted(t, "limit 2 9", write(4, "b", "channel say=b new put=b"))
	wantPrinted(t, "ok 0 9", write(5, "b", "x token=t1 put=bbb y token=t2 put=bbb z token=t3 put=aaa"))
	wantPrinted(t, "ok 0 9", write(6, "", "own token=t4 put=aaaa"))
	wantPrinted(t, "ok 0 9", write(7, "", "own token=t7 delete other put=aaaa"))
	s.quotas.Add(nil, quota.Grants, quota.GrantsMax)
	wantPrinted(t, "limit 1 9", write(8, "b", `empty put=""`))
}
