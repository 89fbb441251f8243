package checker

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
)

// A builder builds a history of sessions 1 to 4, each with its own client, on exclusive locks.
// Times equal position indexes: by default, an operation at index 20 is called at 20 and returns at
// 21.
type builder []*history.Op

func (s *builder) add(o history.Op) *history.Op {
	o.ID, o.Client = len(*s)+1, max(o.Client, int(o.Session))
	o.Call = max(o.Call, indexOf(o.At))
	*s = append(*s, &o)
	return &o
}

func indexOf(p *history.Position) int64 {
	if p == nil {
		return 0
	}
	return int64(p.Index)
}

func (s *builder) history() (h history.History) {
	for _, o := range *s {
		if o.Status == "" {
			o.Status = history.OK
		}
		if o.Return == 0 && o.Status != history.Unknown {
			o.Return = max(o.Call, indexOf(o.At)) + 1
		}
		h = append(h, *o)
	}
	return h
}

func wantOf(name string) []history.LockSpec {
	return []history.LockSpec{{Name: name, Mode: history.Exclusive}}
}

// try adds an acquire that is granted immediately, with the given grant ID and token.
func (s *builder) try(session, grant uint64, name string, index uint64) *history.Op {
	return s.add(history.Op{
		Kind: history.Acquire, Session: session, Wants: wantOf(name), Grant: grant, Tokens: []uint64{grant}, Count: 1,
		At: at(index),
	})
}

// wait adds an acquire that is queued at one position and granted at another.
func (s *builder) wait(session, grant uint64, name string, queued, index uint64) *history.Op {
	o := s.try(session, grant, name, index)
	o.Wait, o.Queued, o.Call = -1, at(queued), int64(queued)
	return o
}

func (s *builder) refused(session uint64, name, code string, index uint64) *history.Op {
	return s.add(history.Op{
		Kind: history.Acquire, Session: session, Wants: wantOf(name), Status: history.Fail, Code: code, At: at(index),
	})
}

func (s *builder) release(session, grant, index uint64) *history.Op {
	return s.add(history.Op{Kind: history.Release, Session: session, Grant: grant, At: at(index)})
}

func (s *builder) renew(session, index uint64) *history.Op {
	return s.add(history.Op{Kind: history.Renew, Session: session, Client: 10 + int(session), At: at(index)})
}

// store adds a store under a lock whose grant ID equals its token.
func (s *builder) store(session, grant uint64, name, value string, index uint64) *history.Op {
	return s.add(history.Op{
		Kind: history.Store, Session: session, Grant: grant, Wants: wantOf(name), Tokens: []uint64{grant}, Value: value,
		At: at(index),
	})
}

// inspect adds an inspection by a client that has no session.
func (s *builder) inspect(name string, index uint64, holders ...history.Holder) *history.Op {
	return s.add(history.Op{Kind: history.Inspect, Client: 9, Name: name, At: at(index), Holders: holders})
}

func holder(session, token uint64) history.Holder {
	return history.Holder{Session: session, Mode: history.Exclusive, Token: token}
}

// open opens sessions with a short TTL.
func (s *builder) open(sessions ...uint64) {
	for _, session := range sessions {
		s.add(history.Op{Kind: history.Open, Session: session, Client: 20 + int(session), TTL: 20, Call: 1, At: at(session)})
	}
}

// Each history tests one rule of the witness. Those without a finding look invalid but are valid.
func TestWitnessRules(t *testing.T) {
	for name, c := range map[string]struct {
		tell func(*builder)
		want string
	}{
		// Waiters are granted in order.
		"a first grant past who waits": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.wait(2, 3, "x", 20, 40)
			s.wait(3, 2, "x", 25, 31)
			s.release(1, 1, 30)
			s.release(3, 2, 35)
		}, "was overtaken"},
		"past who waits, and then times out": {func(s *builder) {
			starved := s.refused(2, "x", history.Timeout, 40)
			starved.Wait, starved.Queued, starved.Call = 20, at(20), 20
			s.try(1, 1, "x", 10)
			s.wait(3, 2, "x", 25, 31)
			s.release(1, 1, 30)
		}, "was overtaken"},
		"an owner enters again past who waits": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.wait(2, 3, "x", 20, 40)
			again := s.try(1, 2, "x", 25)
			again.Tokens, again.Count = []uint64{1}, 2
			s.release(1, 1, 30)
			s.release(1, 2, 32)
		}, ""},
		"the other owner of a session past who waits": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.wait(2, 3, "x", 20, 40).Owner = "o"
			other := s.wait(2, 2, "x", 25, 31)
			other.Owner, other.Client = "p", 12
			s.release(1, 1, 30)
			s.release(2, 2, 35).Client = 12
		}, "was overtaken"},
		// the service does not report which one was reentrant
		"of two waits of one owner the later first": {func(s *builder) {
			s.try(1, 1, "x", 10)
			first := s.wait(2, 3, "x", 20, 40)
			second := s.wait(2, 2, "x", 25, 31)
			second.Client = 12
			first.Tokens, first.Count, second.Count = []uint64{2}, 0, 0
			s.release(1, 1, 30)
		}, ""},
		"past who waits, behind an owner who does not count": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.wait(2, 4, "x", 20, 60).Count = 0
			other := s.wait(2, 2, "x", 22, 31)
			other.Client, other.Count = 12, 0
			s.wait(3, 3, "x", 25, 41)
			s.release(1, 1, 30)
			s.release(2, 2, 40).Client = 12
			s.release(3, 3, 50)
		}, "was overtaken"},
		"a disconnected waiter is overtaken": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.wait(2, 3, "x", 20, 41).Disconnected = true
			s.wait(3, 2, "x", 25, 31)
			s.release(1, 1, 30)
			s.release(3, 2, 40)
		}, ""},
		"a disconnected waiter overtakes": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.wait(2, 3, "x", 20, 41)
			s.wait(3, 2, "x", 25, 31).Disconnected = true
			s.release(1, 1, 30)
			s.release(3, 2, 40)
		}, "was overtaken"},
		"refused while a disconnected waiter is first": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.wait(2, 2, "x", 20, 50).Disconnected = true
			s.release(1, 1, 30)
			s.refused(3, "x", history.Busy, 40)
		}, ""},
		"refused after a disconnected waiter has left": {func(s *builder) {
			s.wait(2, 1, "x", 10, 20).Disconnected = true
			s.release(2, 1, 30)
			s.refused(3, "x", history.Busy, 40)
		}, "the lock was free"},
		"two who were let in at one place": {func(s *builder) {
			s.try(1, 1, "x", 10)
			one, two := s.wait(2, 2, "x", 20, 31), s.wait(3, 3, "x", 25, 31)
			one.Wants, two.Wants = []history.LockSpec{{Name: "x", Mode: history.Shared}},
				[]history.LockSpec{{Name: "x", Mode: history.Shared}}
			s.release(1, 1, 30)
		}, ""},

		"past who waits for another name as well": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.try(3, 2, "y", 12)
			both := s.wait(1, 4, "x", 20, 60) // it already holds x, so it is not queued for x
			both.Client, both.Owner, both.Count = 11, "o", 0
			both.Wants, both.Tokens = append(wantOf("x"), wantOf("y")...), []uint64{4, 5}
			s.wait(2, 3, "x", 25, 31)
			s.release(1, 1, 30)
			s.release(3, 2, 40)
			s.release(2, 3, 50)
		}, ""},

		// A value stays until a holder stores the next one.
		"an earlier value": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.store(1, 1, "x", "a", 20)
			s.store(1, 1, "x", "b", 30)
			s.inspect("x", 40, holder(1, 1)).Value = "a"
		}, `has the value "a", and "b" was stored last`},
		"a value that was removed": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.store(1, 1, "x", "a", 20)
			s.store(1, 1, "x", "", 30)
			s.inspect("x", 40, holder(1, 1)).Value = "a"
		}, "was stored last"},
		"the value of another lock": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.store(1, 1, "x", "a", 20)
			s.inspect("y", 40).Value = "a"
		}, "was stored last"},
		"a late value of an earlier holder": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.release(1, 1, 20)
			s.try(2, 2, "x", 30)
			s.store(1, 1, "x", "late", 40)
		}, "store"},
		"an unacknowledged value disappears": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.store(1, 1, "x", "a", 20)
			o := s.store(1, 1, "x", "b", 25)
			o.Status, o.At, o.Return = history.Unknown, nil, 0
			s.inspect("x", 30, holder(1, 1)).Value = "a"
			s.inspect("x", 40, holder(1, 1)).Value = "b"
		}, ""},
		"an unacknowledged value reverts": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.store(1, 1, "x", "a", 20)
			o := s.store(1, 1, "x", "b", 25)
			o.Status, o.At, o.Return = history.Unknown, nil, 0
			s.inspect("x", 30, holder(1, 1)).Value = "b"
			s.inspect("x", 40, holder(1, 1)).Value = "a"
		}, "was stored last"},
		"an unacknowledged value overwrites a later holder's": {func(s *builder) {
			s.try(1, 1, "x", 10)
			o := s.store(1, 1, "x", "a", 15)
			o.Status, o.At, o.Return, o.Client = history.Unknown, nil, 0, 11
			s.release(1, 1, 20)
			s.try(2, 2, "x", 30)
			s.store(2, 2, "x", "b", 40)
			s.inspect("x", 50, holder(2, 2)).Value = "a"
		}, "was stored last"},

		// Each operation has a unique position that respects real time.
		"two sequential operations share a position": {func(s *builder) {
			s.try(1, 1, "x", 10)
			o := s.release(1, 1, 10)
			o.Call, o.Return = 15, 16
		}, "returned before"},
		"a look at the place of what it sees": {func(s *builder) {
			s.try(1, 1, "x", 10)
			o := s.inspect("x", 10, holder(1, 1))
			o.Call, o.Return = 15, 16
		}, ""},

		// A try fails only if the lock is held.
		"refused because of what was withdrawn long before": {func(s *builder) {
			o := s.refused(1, "x", history.Abandoned, 10)
			o.Wait = -1
			s.refused(2, "x", history.Busy, 30)
		}, "the lock was free"},
		"refused because of a session that is over": {func(s *builder) {
			s.add(history.Op{Kind: history.Open, Session: 1, TTL: 1})
			s.refused(1, "x", history.NoSession, 10)
			s.refused(2, "x", history.Busy, 30)
		}, "the lock was free"},
		"refused because of what was asked for later": {func(s *builder) {
			s.refused(2, "x", history.Busy, 10)
			o := s.refused(1, "x", "", 20)
			o.Status, o.At, o.Return = history.Unknown, nil, 0
		}, "the lock was free"},
		"refused because of another who is refused": {func(s *builder) {
			s.refused(1, "x", history.Busy, 10).At = nil
			s.refused(2, "x", history.Busy, 10)
		}, "the lock was free"},
		"refused because of a grant of no place": {func(s *builder) {
			s.try(1, 1, "x", 10).At = nil
			s.refused(2, "x", history.Busy, 30)
			s.release(1, 1, 40).At = nil
		}, ""},

		"refused because of what is being withdrawn": {func(s *builder) {
			o := s.refused(1, "x", history.Abandoned, 40)
			o.Wait, o.Call = -1, 10
			s.refused(2, "x", history.Busy, 30)
		}, ""},
		"refused together with a name that another holds": {func(s *builder) {
			s.try(1, 1, "y", 10)
			s.refused(2, "x", history.Busy, 30).Wants = append(wantOf("x"), wantOf("y")...)
		}, ""},

		// Unpositioned operations are inserted only where they can be.
		"a grant of no place is seen": {func(s *builder) {
			s.try(1, 1, "x", 10).At = nil
			s.inspect("x", 30, holder(1, 1))
		}, ""},
		"an unacknowledged withdrawal is seen holding": {func(s *builder) {
			o := s.refused(1, "x", history.Abandoned, 10)
			o.Status, o.Return = history.Unknown, 0 // it has no position
			s.inspect("x", 30, holder(1, 1))
		}, ""},
		"held by a session that is reported as ended": {func(s *builder) {
			s.open(1)
			s.try(1, 1, "x", 10)
			s.try(2, 2, "x", 40)
			o := s.release(1, 1, 60)
			o.Status, o.Code = history.Fail, history.NoSession
		}, ""},
		"held by a session that is seen to live": {func(s *builder) {
			s.open(1)
			s.try(1, 1, "x", 10)
			s.try(2, 2, "x", 40)
			o := s.renew(1, 60)
			o.Call, o.Return = 12, 62 // its TTL has expired when the other is granted
		}, "is impossible"},
		"held by a session that has its TTL still": {func(s *builder) {
			s.open(1)
			s.try(1, 1, "x", 10)
			s.renew(1, 30)
			s.try(2, 2, "x", 40)
		}, "is impossible"},
		"held by a session that its client closes later": {func(s *builder) {
			s.open(1)
			s.try(1, 1, "x", 10)
			s.try(2, 2, "x", 40)
			s.add(history.Op{Kind: history.Close, Session: 1, Call: 60})
		}, "is impossible"},
		"held by a session whose close has an unknown outcome": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.add(history.Op{Kind: history.Close, Session: 1, Call: 15, Status: history.Unknown})
			s.try(2, 2, "x", 40)
		}, ""},
		"held by a session that lives after it was maybe closed": {func(s *builder) {
			s.try(1, 1, "x", 10)
			s.add(history.Op{Kind: history.Close, Session: 1, Call: 15, Status: history.Unknown})
			s.try(2, 2, "x", 40)
			s.renew(1, 60)
		}, "is impossible"},
		"given once and held twice": {func(s *builder) {
			o := s.refused(1, "x", "", 10)
			o.Status, o.At = history.Unknown, nil
			s.inspect("x", 20, holder(1, 1))
			s.release(1, 1, 30).Client = 11
			s.inspect("x", 40, holder(1, 2))
		}, "is impossible"},
		"released without a response, by a service without tokens": {func(s *builder) {
			s.try(1, 1, "x", 10).Tokens = nil
			o := s.release(1, 1, 20)
			o.Status, o.At = history.Unknown, nil
			s.try(2, 2, "x", 40).Tokens = nil
			s.inspect("x", 60, holder(2, 0))
		}, ""},
		"what its session lost is no sign of its life": {func(s *builder) {
			s.open(1)
			s.try(1, 1, "x", 10)
			s.try(1, 2, "y", 12)
			s.add(history.Op{Kind: history.Loss, Session: 1, Grant: 2, Call: 30})
			s.try(2, 3, "x", 35)
		}, ""},
		"half of a session is over, in one look": {func(s *builder) {
			s.open(1)
			s.try(1, 1, "x", 10)
			s.try(1, 2, "y", 12)
			s.inspect("y", 60, holder(1, 2)).Client = 8
			s.inspect("x", 60)
		}, "is impossible"},
		"not held, it says, and held it is": {func(s *builder) {
			s.try(1, 1, "x", 10)
			o := s.release(1, 1, 20)
			o.Status, o.Code = history.Fail, history.NotHeld
		}, "is impossible"},
	} {
		t.Run(name, func(t *testing.T) {
			var s builder
			c.tell(&s)
			require.NoError(t, s.history().Validate())
			got := Witnessed(s.history())
			switch {
			case c.want == "" && got.Verdict != verdict.Pass:
				t.Fatalf("got %v; want no finding", got.Findings)
			case c.want != "" && (got.Verdict != verdict.Violated || !strings.Contains(got.Findings[0].What, c.want)):
				t.Fatalf("got %v, %v; want a violation with %q", got.Verdict, got.Findings, c.want)
			}
		})
	}
}
