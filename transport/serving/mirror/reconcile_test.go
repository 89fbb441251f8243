package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A stage fakes a state machine with one name, and a Redis server that gives a fixed reply after a
// second.
type stage struct {
	Node // the rest is not used
	lock api.LockView
	// guarded are the prefixes that the state machine guards.
	guarded []string

	answer  any    // a result, or the text of an error
	failure error  // replaces the reply
	asked   string // which keys Redis had to set or delete

	mu   sync.Mutex // guards the fields below
	now  api.Instant
	told []told
}

// A told is an OpConfirm that the state machine received. A zero hold means that a Redis client has
// the key.
type told struct {
	turn  api.WaiterID
	since api.Instant
	hold  api.Duration
}

func (s *stage) Inspect(context.Context, backend.Query) (backend.View, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return backend.View{At: s.now, Locks: []api.LockView{s.lock}}, nil
}

func (s *stage) Guarded() []string { return s.guarded }

func (s *stage) Do(_ context.Context, c api.Command) (api.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.Op == api.OpRead {
		return api.Result{Status: api.StatusOK, At: s.now}, nil
	}
	s.told = append(s.told, told{c.Turn, c.Since, c.MaxHold})
	return api.Result{Status: api.StatusOK}, nil
}

func (*stage) DialHook(next redis.DialHook) redis.DialHook { return next }
func (*stage) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// ProcessHook handles scripts: evalsha HASH N KEYS... OWN LIFE LIFE TURN QUEUES.
func (s *stage) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(_ context.Context, c redis.Cmder) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.now += api.Instant(api.Second)
		if s.failure != nil {
			return s.failure
		}
		if a := c.Args(); a[1] == redis.NewScript(takeScript).Hash() {
			s.asked = fmt.Sprint("set ", a[len(a)-2])
			c.(*redis.Cmd).SetVal([]any{s.answer})
		} else {
			s.asked = fmt.Sprint("delete ", a[len(a)-2])
			c.(*redis.Cmd).SetVal([]any{int64(1)})
		}
		return nil
	}
}

// guard returns a guard that works on the stage.
func (s *stage) guard(t *testing.T, hold time.Duration) *guard {
	t.Helper()
	server, err := newServer("redis://127.0.0.1:1/0", slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	t.Cleanup(func() { _ = server.close() })
	server.client.AddHook(s)
	return newGuard(&Mirror{
		node: s, server: server, options: Options{Hold: hold}, log: slog.New(slog.DiscardHandler),
		guarded: newWorklist([]string{"lock:"}),
	}, "c1")
}

// TestReconcile checks what the mirror sends to Redis for a name, and what it then commits.
func TestReconcile(t *testing.T) {
	const hold, now = 30 * time.Second, api.Instant(api.Hour)
	held := func(turn api.WaiterID, since time.Duration) api.LockView {
		return api.LockView{
			Holders: []api.HolderView{{Turn: turn, Since: now - api.Instant(since)}},
			Waiters: []api.WaiterView{{Turn: turn + 1}},
		}
	}
	waiting := api.LockView{Waiters: []api.WaiterView{{Turn: 7}, {Turn: 8, Denied: true}, {Turn: 9}}, NextTurn: 7}
	stopped := []api.WaiterView{{Turn: 6}, {Turn: 7}}
	const others, later = "the cluster has had the key for long, and its clients wait", "its prefix is not guarded yet"
	for name, c := range map[string]struct {
		lock   api.LockView
		answer int64
		asked  string
		told   []told
	}{
		"the first who waits gets the key": {waiting, keyTaken, "set 7",
			[]told{{7, now, api.Duration(hold)}}},
		"a client of Redis has the key that others wait for": {waiting, keyInUse, "set 7",
			[]told{{7, now, 0}, {9, now, 0}}},
		"a client of Redis has the key of a lock that is held": {held(7, 0), keyInUse, "set 7", []told{{7, now, 0}}},
		"the key of a holder is there":                         {held(7, hold/3-1), keyKept, "set 7", nil},
		"the holder has to know that it still is": {held(7, hold/3), keyKept, "set 7",
			[]told{{7, now, api.Duration(hold)}}},
		"all waiters are behind a prefix lock": {api.LockView{Waiters: stopped[:1]}, 0, "delete 6", nil},
		"the prefix's holder overtakes them": {api.LockView{Waiters: stopped, NextTurn: 7}, keyTaken, "set 7",
			[]told{{7, now, api.Duration(hold)}}},
		"a holder from before the name was guarded": {held(0, 0), keyTaken, "", nil},
		others:                         {waiting, keyTaken, "delete 6", nil},
		later:                          {waiting, keyTaken, "", nil},
		"the name is no longer wanted": {api.LockView{}, 0, "delete 6", nil},
	} {
		t.Run(name, func(t *testing.T) {
			c.lock.Name = "lock:a"
			s := &stage{lock: c.lock, answer: c.answer, now: now, guarded: []string{"lock:"}}
			if name == later {
				s.guarded = nil
			}
			g := s.guard(t, hold)
			if name == others {
				g.gaps.passing[c.lock.Name] = time.Now().Add(-time.Hour)
			}
			require.NoError(t, g.reconcile(t.Context(), map[string]mark{"lock:a": {turn: 6, check: true}}))
			slices.SortFunc(s.told, func(a, b told) int { return cmp.Compare(a.turn, b.turn) })
			if s.asked != c.asked || !slices.Equal(s.told, c.told) {
				t.Errorf("Redis got %q, and the state machine got %+v; want %q and %+v", s.asked, s.told, c.asked, c.told)
			}
		})
	}
}

// A name whose step fails is neither granted, nor extended, nor reported as busy.
//
//fault:failed-step-is-confirmed
func TestFailedStep(t *testing.T) {
	for _, lock := range []api.LockView{
		{Name: "lock:a", Waiters: []api.WaiterView{{Turn: 7}}, NextTurn: 7},
		{Name: "lock:a", Holders: []api.HolderView{{Turn: 7}}},
	} {
		s := &stage{lock: lock, answer: "OOM", now: api.Instant(api.Hour), guarded: []string{"lock:"}}
		g := s.guard(t, time.Minute)
		for range 2 {
			require.NoError(t, g.reconcile(t.Context(), map[string]mark{"lock:a": {}}))
		}
		require.Empty(t, s.told)
		require.Equal(t, [stateEnd]int{Refused: 1}, g.count())
	}
}

// A failed name is retried until its key has expired, which its use postpones.
func TestTroublesEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ts troubles
		fail := func(name string, inUse bool) {
			ts.add(slog.New(slog.DiscardHandler), name, mark{turn: 7}, inUse, errors.New("denied"))
		}
		for i := range troublesMax + 1 {
			fail(fmt.Sprint(i), false)
		}
		require.Len(t, ts.due(), troublesMax)
		require.Len(t, ts.report(), reportedMax)
		time.Sleep(troubleLife / 2)
		fail("0", true)
		fail("1", false)
		time.Sleep(troubleLife / 2)
		require.Equal(t, map[string]mark{"0": {turn: 7}}, ts.due())
	})
}

// The cluster returns a handoff for which it no longer has a waiter.
func TestUnwantedHandoff(t *testing.T) {
	s := &stage{lock: api.LockView{Name: "lock:a"}, guarded: []string{"lock:"}}
	require.NoError(t, s.guard(t, time.Minute).reconcile(t.Context(), map[string]mark{"lock:a": {handed: true}}))
	require.Equal(t, "delete 0", s.asked)
}

// The cluster has had the key, and now waits in the queue. A gap would send it to the back.
//
//fault:gap-costs-the-position
func TestNoGapWhileWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waiting := api.LockView{Name: "lock:a", Waiters: []api.WaiterView{{Turn: 7}}, NextTurn: 7}
		s := &stage{lock: waiting, answer: int64(keyInUse), guarded: []string{"lock:"}}
		g := s.guard(t, time.Minute)
		g.gaps.taken("lock:a", true)
		for range 2 {
			require.NoError(t, g.reconcile(t.Context(), map[string]mark{"lock:a": {}}))
			require.Equal(t, "set 7", s.asked)
			time.Sleep(passingMax)
		}
	})
}

// Redis is a replica for a moment in each failover. Those times do not add up.
func TestEachFailoverHasItsOwnGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		held := api.LockView{Name: "lock:a", Holders: []api.HolderView{{Turn: 7}}}
		s := &stage{lock: held, answer: int64(keyKept), guarded: []string{"lock:"}}
		g := s.guard(t, time.Hour)
		reconcile := func(failure error) {
			s.failure = failure
			require.ErrorIs(t, g.reconcile(t.Context(), map[string]mark{"lock:a": {check: true}}), failure)
		}
		failover := func(length time.Duration) {
			readOnly := errors.New("READONLY You can't write against a read only replica.")
			reconcile(readOnly)
			time.Sleep(length)
			reconcile(readOnly)
			reconcile(nil)
		}
		for range 2 {
			failover(replicaMax - 1)
			require.Empty(t, s.told)
		}
		failover(replicaMax)
		require.Equal(t, []told{{turn: 7}}, s.told, "the grant is revoked")
	})
}

// A name is marked several times before it is reconciled, including while this node is a follower.
// The highest turn wins in any order, because all keys up to it may be deleted.
func TestMarks(t *testing.T) {
	for _, turns := range [][]api.WaiterID{{5, 7}, {7, 5}} {
		w := newWorklist([]string{"lock:"})
		w.add("lock:a", mark{turn: turns[0], check: true})
		w.age()
		w.add("lock:a", mark{turn: turns[1]})
		w.add("lock:a", mark{turn: 6})
		if got := w.take(9); got["lock:a"] != (mark{turn: 7, check: true}) {
			t.Errorf("%v: got %+v; want the highest turn, and a check", turns, got)
		}
	}
}

// However often a name is checked, it has one pending poll.
func TestOneDelayedMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorklist([]string{"lock:"})
		w.addLater("lock:a", mark{turn: 7}, time.Second)
		w.addLater("lock:a", mark{}, 3*time.Second)
		time.Sleep(2 * time.Second)
		require.Empty(t, w.take(9))
		time.Sleep(2 * time.Second)
		require.Equal(t, map[string]mark{"lock:a": {turn: 7}}, w.take(9))
	})
}

// A full list drops names, and asks for a sweep instead.
func TestFullWorklist(t *testing.T) {
	w := newWorklist([]string{""})
	w.sizeMax = 1
	w.add("a", mark{})
	require.False(t, w.missed.Load())
	w.add("b", mark{})
	require.True(t, w.missed.Load())
	require.Len(t, w.take(9), 1)
}
