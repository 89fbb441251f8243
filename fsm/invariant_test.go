package fsm

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// exampleState is a state with something of each kind:
//
//   - s1 holds x twice, once with a deadline, and has an unacknowledged loss;
//   - s2 waits for x and y, s3 holds y with a deadline and waits for x;
//   - s1 and s2 hold two permits each of a semaphore, s4 waits for one, and s2 got its permits in
//     one grant with another name;
//   - s4 waits for x on behalf of s1;
//   - session 0 holds a name and waits for another, by two keys;
//   - s3 holds g twice, once with a deadline, and s2 waits for it;
func exampleState(t testing.TB) *State {
	t.Helper()
	s := New()
	for i, lines := range []string{
		"open a\nopen b\nopen c\nopen d",
		"s1#1 acquire lost max=1s",
		"s1#2 acquire x\ns1#3 acquire x max=60s\ns3#1 acquire y max=60s\ns2#1 acquire x,y wait=60s",
		"s3#2 acquire x wait=forever",
		"s1#4 acquire sem permits=2 limit=4\ns2#2 acquire sem,z permits=2,0 limit=4,0",
		"s4#1 acquire sem permits=1 limit=4 wait=forever\ns4#2 acquire x for=s1 secret=a owner=q wait=forever\n" +
			"s4#3 acquire w for=none key=k max=60s\ns4#4 acquire x for=none key=j max=60s wait=forever",
		"s3#3 acquire g",
		"s3#4 acquire g max=30s\ns2#3 acquire g wait=forever",
	} {
		e := Entry{Term: 1, Now: api.Instant(i) * api.Instant(api.Second)}
		for _, line := range strings.Split(lines, "\n") {
			e.Commands = append(e.Commands, parseCommand(t, line))
		}
		s.Apply(api.Index(i+1), 1, &e)
	}
	if err := s.Check(); err != nil || len(s.session(1).events) != 1 || s.lock("x").waiting != 4 {
		t.Fatal("the example state is wrong:", err)
	}
	return s
}

// firstGrant is the first grant of a name.
func firstGrant(s *State, name string) *grant { return s.lock(name).holders.first(nil) }

// addSecondHold adds a hold of x by s2 to that of s1, with correct counters.
func addSecondHold(s *State, mode api.Mode) {
	s.grantAll([]api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: mode}},
		&request{holder: holder{session: 2}, sender: 2, seq: 9}, 0)
}

// TestCheck violates each invariant. Check must report the right one.
//
//fault:check-trusts-rows
func TestCheck(t *testing.T) {
	for _, c := range []struct {
		name, invariant string
		violate         func(s *State)
	}{
		{"two holders", "I1", func(s *State) { addSecondHold(s, api.Exclusive) }},
		{"a reader beside a writer", "I1", func(s *State) { addSecondHold(s, api.Shared) }},
		{"more permits than the limit", "I1", func(s *State) { s.lock("sem").limit = 2 }},
		{"a semaphore without a limit", "I1", func(s *State) { s.lock("sem").limit = 0 }},
		{"permits of a lock", "I1", func(s *State) { firstGrant(s, "x").permits = 1 }},
		{"a wrong count of permits", "I1", func(s *State) { s.lock("sem").taken++ }},
		{"a lock of another mode", "I1", func(s *State) { s.lock("x").mode = api.Shared }},
		{"a semaphore that was a lock", "I1", func(s *State) { s.lock("x").kind = api.KindSemaphore }},
		{"no name", "I1", func(s *State) { s.locks.ReplaceOrInsert(&lock{kind: api.KindLock}) }},
		{"waiters and no holder", "I2", func(s *State) {
			for _, name := range []string{"x", "x", "y"} {
				s.endGrant(firstGrant(s, name), api.StatusOK)
			}
			s.wakeups = nil
		}},
		{"a waiter that could be granted", "I2", func(s *State) {
			s.endGrant(firstGrant(s, "sem"), api.StatusOK)
			s.wakeups = nil
		}},
		{"a wakeup that has not run", "I2", func(s *State) { s.wakeQueue("x") }},
		{"an idle name", "I2", func(s *State) { s.locks.ReplaceOrInsert(&lock{name: "idle", kind: api.KindLock}) }},
		{"one token for two holds", "I3", func(s *State) { firstGrant(s, "y").token = firstGrant(s, "x").token }},
		{"a token above the last one", "I3", func(s *State) { firstGrant(s, "y").token += 20 }},
		{"no token", "I3", func(s *State) { firstGrant(s, "y").token = 0 }},
		{"two tokens of one hold", "I3", func(s *State) { firstGrant(s, "x").token = 1 }},
		{"a grant without a hold", "I4", func(s *State) {
			s.lock("z").holders.remove(firstGrant(s, "z"))
			s.locks.Delete(s.lock("z"))
		}},
		{"a hold without a grant", "I4", func(s *State) { s.grants.Delete(firstGrant(s, "y")) }},
		{"a row that is a copy of its holder", "I4", func(s *State) { s.grants.ReplaceOrInsert(new(*firstGrant(s, "y"))) }},
		{"such a copy of a re-entry", "I4", func(s *State) {
			reentry := s.grant(1, firstGrant(s, "x").id+1)
			s.grants.ReplaceOrInsert(new(*reentry))
		}},
		{"a grant of an ended session", "I4", func(s *State) {
			s.grants.ReplaceOrInsert(&grant{id: 1, session: 77, name: "x", terms: noTerms})
		}},
		{"a grant above the last one", "I4", func(s *State) { s.lastGrant = 1 }},
		{"a wrong count of grants", "I4", func(s *State) { s.session(1).grants++ }},
		{"a wrong count of re-entries", "I4", func(s *State) { *firstGrant(s, "x").count++ }},
		{"names of a grant with other deadlines", "I4", func(s *State) {
			rows := s.namesOf(2, s.grantsOf(2)[0].id)
			rows[1].until = 5
		}},
		{"a wrong size of all values", "I12", func(s *State) { s.quotas.Add(nil, quota.KeyBytes, 1) }},
		{"a grant that is missing in the keys", "I4", func(s *State) { clear(s.keys) }},
		{"a hold of an ended session", "I4", func(s *State) {
			ss := s.session(3)
			for _, w := range s.waitersOf(3) {
				s.withdraw(w, api.StatusOK)
			}
			s.sessions.Delete(ss)
			delete(s.sessionByID, ss.id)
			delete(s.opens, ss.nonce)
			s.timers.remove(ss.timer)
		}},
		{"a waiter of an ended session", "I5", func(s *State) {
			ss := s.session(4)
			s.sessions.Delete(ss)
			delete(s.sessionByID, ss.id)
			delete(s.opens, ss.nonce)
			s.timers.remove(ss.timer)
		}},
		{"a waiter in one queue of two", "I5", func(s *State) {
			s.queues.Delete(&s.waiter(2, 1).entries[1])
			s.lock("y").waiting--
		}},
		{"a waiter that is not parked", "I5", func(s *State) { s.parked.Delete(s.waiter(2, 1)) }},
		{"a waiter that is missing in onBehalf", "I5", func(s *State) { s.onBehalf = ordered.New(onBehalfLess) }},
		{"a waiter whose key is granted", "I5", func(s *State) { s.waiter(4, 4).key = parseCommand(t, "open k").Nonce }},
		{"a wrong count of waiters", "I5", func(s *State) { s.lock("x").waiting-- }},
		{"a wrong count of waits", "I5", func(s *State) { s.session(2).waiting++ }},
		{"a waiter that others can overtake", "I6", func(s *State) { s.lines.Delete(&s.waiter(3, 2).entries[0]) }},
		{"a waiter above the last one", "I6", func(s *State) { s.lastWaiter = 1 }},
		{"a waiter without a turn", "I6", func(s *State) { s.waiter(4, 1).turn = 0 }},
		{"a queue out of order", "I6", func(s *State) { s.waiter(2, 1).since = api.Instant(api.Hour) }},
		{"a wait without a timer", "I7", func(s *State) { s.timers.remove(s.waiter(2, 1).timer) }},
		{"a timer without a grant", "I7", func(s *State) { s.timers.add(1, timerGrant, 99, 1) }},
		{"a timer at another time", "I7", func(s *State) { s.waiter(2, 1).timer.at++ }},
		{"a timer for a wait without a deadline", "I7", func(s *State) { s.waiter(3, 2).timer = s.waiter(2, 1).timer }},
		{"a grant without its timer", "I7", func(s *State) { s.timers.remove(s.grant(3, s.grantsOf(3)[0].id).timer) }},
		{"a late timer of a session", "I7", func(s *State) { s.timers.move(s.session(1).timer, math.MaxInt64) }},
		{"a session without a timer", "I7", func(s *State) { s.session(1).timer = nil }},
		{"a session above the last one", "I7", func(s *State) { s.lastSession = 2 }},
		{"a heap out of order", "I7", func(s *State) { s.timers.Swap(0, len(s.timers)-1) }},
		{"a stale copy in the heap", "I7", func(s *State) { s.timers[0].order.at-- }},
		{"an indexed session that has ended", "I9", func(s *State) { s.sessionByID[77] = s.session(1) }},
		{"a timer with a wrong place in the heap", "I7", func(s *State) { s.timers[0].index = 1 }},
		{"an answer above the last seq", "I8", func(s *State) { s.session(1).lastSeq = 1 }},
		{"an answer to a parked acquire", "I8", func(s *State) {
			ss := s.session(2)
			ss.window.put(&storedResponse{seq: 1, result: api.Result{Status: api.StatusOK}}, ss.mark)
		}},
		{"a lost event", "I9", func(s *State) { s.session(1).events = nil }},
		{"an acknowledged event", "I9", func(s *State) { s.session(1).seen = 1 }},
		{"a gap in the events", "I9", func(s *State) {
			ss := s.session(1)
			ss.events = append(ss.events, &event{id: 3})
			ss.lastEvent = 3
		}},
		{"a nonce with another session", "I9", func(s *State) { s.opens[s.session(1).nonce] = 2 }},
		{"a nonce that no session has", "I9", func(s *State) { s.opens[api.Nonce{Hi: 9, Lo: 9}] = 1 }},
	} {
		t.Run(strings.ReplaceAll(c.name, " ", "_"), func(t *testing.T) {
			s := exampleState(t)
			c.violate(s)
			if err := s.Check(); err == nil || !strings.Contains(err.Error(), c.invariant+":") {
				t.Errorf("Check reports %v, not %s", err, c.invariant)
			}
		})
	}
}

// The counts of keys stay right, but ending g would leave y's key behind.
//
//fault:check-only-counts-placeholders
func TestCheckMatchesPlaceholders(t *testing.T) {
	s := keyspaceState(t)
	(*keyspaceLocks)(s).ShowHeld("y")
	require.NoError(t, s.Check())
	s.lock("y").named, s.lock("g").named = false, true
	require.ErrorContains(t, s.Check(), `I10: "g" is not a placeholder`)
}

func TestCheckRejectsAKeyThatOutlivesItsHold(t *testing.T) {
	s := keyspaceState(t)
	g := firstGrant(s, "b")
	g.until = api.Instant(api.Hour)
	g.timer = s.timers.add(g.until, timerGrant, uint64(g.id), g.session)
	require.ErrorContains(t, s.Check(), "can expire without its key")
}

func TestCheckRejectsAKeyThatWaitsForATimedHold(t *testing.T) {
	s := keyspaceState(t)
	s.firstInLine(s.lock("a")).maxHold = api.Hour
	require.ErrorContains(t, s.Check(), `"a/8" can expire without its key`)
}

func TestCheckRejectsAPlaceholderWithAClientsKey(t *testing.T) {
	s := keyspaceState(t)
	first, _ := s.placeholders.Min()
	first.key = "c/1"
	require.ErrorContains(t, s.Check(), `I10: "c/1" is not a placeholder`)
}
