package session

import (
	"container/heap"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

// A paused process resumes after several of its grants have expired. The first clock check ends all
// of them.
func TestAllGrantsExpireTogether(t *testing.T) {
	s := &Session{over: backend.ErrClosed, lease: leaseUntil(time.Minute, 0)} // so it sends nothing
	s.ttl, s.retained = time.Hour, make(map[api.GrantID]*retention)
	s.reminder = time.NewTimer(time.Hour)
	s.now = func() time.Duration { return 5 * time.Second }
	const seconds = api.Instant(api.Second)
	var held []*Grant
	for _, ends := range []api.Instant{1, 2, 9} {
		g := &Grant{session: s, until: ends * seconds}
		heap.Push(&s.maxHolds, g)
		held = append(held, g)
	}
	s.expire(s.now())
	if held[0].cause == nil || held[1].cause == nil || held[2].cause != nil {
		t.Errorf("grants of which two are over: %v, %v, %v", held[0].cause, held[1].cause, held[2].cause)
	}
}

// A loss event has overtaken its grant, which can still arrive in a response or an event. Other
// losses do not make the client forget it.
func TestEarlyLossIsRemembered(t *testing.T) {
	loss := func(g api.GrantID, e api.EventID) *api.Outcome {
		return &api.Outcome{Kind: api.OutcomeLoss, Event: e, Result: api.Result{Grant: g, Status: api.StatusForced}}
	}
	for _, c := range []struct {
		what     string
		seen     api.EventID // all events up to this one have arrived
		answered bool        // the acquires that were sent before
		kept     bool
	}{
		{"an answer is missing", 3, false, true},
		{"an event is missing", 1, true, true},
		{"nothing is missing", 3, true, false},
	} {
		s := &Session{window: newWindow(), lostEarly: make(map[api.GrantID]earlyLoss)}
		acquire := s.window.take("")
		s.handleLoss(loss(7, 3))
		s.seen = c.seen
		if c.answered {
			s.window.settle(acquire)
		}
		s.handleLoss(loss(8, 4))
		if _, kept := s.lostEarly[7]; kept != c.kept {
			t.Errorf("%s: the loss is remembered: %t", c.what, kept)
		}
	}
}

// An extension moves a grant behind the others that end earlier.
func TestExtendedGrantExpiresLast(t *testing.T) {
	s := &Session{}
	first, second := &Grant{until: 1}, &Grant{until: 2}
	heap.Push(&s.maxHolds, first)
	heap.Push(&s.maxHolds, second)
	s.postpone(first, 3)
	if s.maxHolds[0] != second {
		t.Error("the extended grant still expires first")
	}
}

// A grant is invalid from its deadline on. A max hold has passed for certain only if a later
// command was credited, because machine time might have stopped.
func TestDeadlinePassed(t *testing.T) {
	const deadline = 100
	for _, test := range []struct {
		g             *Grant
		now, credited time.Duration
		valid, passed bool
	}{
		{&Grant{}, deadline, deadline, true, false},
		{&Grant{until: deadline}, deadline - 1, deadline, true, false},
		{&Grant{until: deadline}, deadline, deadline, false, true},
		{&Grant{until: deadline}, deadline, deadline - 1, false, false},
		{&Grant{until: 9 * deadline}, 2 * deadline, deadline, false, false}, // only the session's lease has ended
	} {
		s := &Session{lease: leaseUntil(2*deadline, test.credited)}
		if passed, valid := s.deadlinePassed(test.g, test.now, deadline), s.deliver(test.g, test.now); valid != test.valid ||
			passed != test.passed {
			t.Errorf("until %d, at %d, credited %d: valid %t, passed %t", test.g.until, test.now, test.credited, valid, passed)
		}
	}
}

// leaseUntil returns a lease that ends at this local time, which equals machine time.
func leaseUntil(end, sent time.Duration) lease.Lease {
	l := lease.New(end-sent, 0)
	l.Credit(sent, &api.Result{Status: api.StatusOK, At: api.Instant(sent)})
	return l
}

// The state machine ends a wait at the context's deadline, if that is within its limit.
func TestWaitLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for left, want := range map[api.Duration]api.Duration{0: 1, api.WaitMax: api.WaitMax, api.WaitMax + 1: api.Forever} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(left))
			if got := waitLimit(ctx, true); got != want {
				t.Errorf("%d left: %d", left, got)
			}
			cancel()
		}
	})
}

// A denied session ends when its lease has, and a full lifetime has passed since the first denial.
func TestDeniedByPolicy(t *testing.T) {
	for _, test := range []struct {
		leaseEnds time.Duration
		since     time.Duration
		want      bool
	}{{100, 90, true}, {101, 90, false}, {100, 91, false}} {
		s := &Session{
			now: func() time.Duration { return 100 }, life: 10,
			lease: leaseUntil(test.leaseEnds, 0), deniedSince: test.since,
		}
		if s.deniedByPolicy(backend.ErrForbidden) != test.want {
			t.Errorf("%+v: want the row's verdict", test)
		}
	}
}

// A warning is due from WarnBefore ahead of the lease's end until that end, and is averted only if
// it is no longer due.
func TestWarningIsDue(t *testing.T) {
	const end, before = time.Minute, time.Second
	for now, due := range map[time.Duration]bool{end - before - 1: false, end - before: true, end: false} {
		s := testSession(t, silent{})
		s.client.config.WarnBefore, s.client.config.OnWarning = before, func(Warning) {}
		s.client.warnings.running = true // nothing is delivered
		s.held, s.lease = 1, leaseUntil(end, 0)
		s.grants = map[api.GrantID]*Grant{0: {state: stateValid, heapIndex: -1}}
		s.warnIfDue(now)
		if s.warned != due {
			t.Errorf("warned at %v: %t", now, s.warned)
		}
		s.warned = true
		s.checkAverted(now)
		if s.warned != (now >= end-before) {
			t.Errorf("averted at %v: %t", now, !s.warned)
		}
	}
}
