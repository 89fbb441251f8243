package session

import (
	"container/heap"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A paused process resumes after several of its grants have expired. The first clock check ends all
// of them.
func TestAllGrantsExpireTogether(t *testing.T) {
	s := &Session{over: backend.ErrClosed} // so it sends nothing
	const seconds = api.Instant(api.Second)
	var held, guarded []*Grant
	for _, ends := range []api.Instant{1, 2, 9} {
		h, g := &Grant{session: s, until: ends * seconds}, &Grant{session: s, since: 1, ends: time.Duration(ends * seconds)}
		heap.Push(&s.maxHolds, h)
		heap.Push(&s.guards, g)
		held, guarded = append(held, h), append(guarded, g)
	}
	s.expire(5 * time.Second)
	for what, all := range map[string][]*Grant{"with a MaxHold": held, "of guarded names": guarded} {
		if all[0].cause == nil || all[1].cause == nil || all[2].cause != nil {
			t.Errorf("grants %s, of which two are over: %v, %v, %v", what, all[0].cause, all[1].cause, all[2].cause)
		}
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

// A command applied at the very machine time from which a key counts might have been sent much
// later, so it says nothing about the key's deadline.
func TestLeaseIgnoresSampleAtSameTime(t *testing.T) {
	var b localLease
	const since = api.Instant(5 * api.Second)
	b.credit(time.Hour, since)
	if until, known := b.guardedUntil(since, since.Add(30*api.Second)); known {
		t.Errorf("the client believes until %v", until)
	}
}

// An extension moves a grant behind the others that end earlier.
func TestExtendedGrantExpiresLast(t *testing.T) {
	s := &Session{}
	first, second := &Grant{until: 1}, &Grant{until: 2}
	heap.Push(&s.maxHolds, first)
	heap.Push(&s.maxHolds, second)
	s.updateDeadline(first, 3, 0)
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
		{&Grant{since: 1, ends: deadline}, deadline, 0, false, true},
	} {
		s := &Session{lease: localLease{ends: 2 * deadline}, creditedSent: test.credited}
		if passed, valid := s.deadlinePassed(test.g, test.now, deadline), s.hold(test.g, test.now); valid != test.valid ||
			passed != test.passed {
			t.Errorf("until %d, at %d, credited %d: valid %t, passed %t", test.g.until, test.now, test.credited, valid, passed)
		}
	}
}

// The lease keeps a bounded number of samples, which reach back as far as any key can, and uses the
// best one from before the key.
func TestLeaseSamples(t *testing.T) {
	var b localLease
	var at api.Instant
	for range 4 * samplesMax {
		at = at.Add(sampleInterval / 2)
		b.credit(2*time.Duration(at), at) // machine time runs at half speed, so later samples are better
	}
	if len(b.past) != samplesMax || b.past[1].at.Sub(b.past[0].at) != sampleInterval {
		t.Errorf("%d samples, starting with %v", len(b.past), b.past[:2])
	}
	oldest, known := b.guardedUntil(at.Add(-api.GuardHoldMax), at)
	better, _ := b.guardedUntil(at.Add(sampleInterval-api.GuardHoldMax), at)
	if !known || better-oldest < time.Duration(sampleInterval) {
		t.Errorf("known: %t, until %v, and %v with one more sample", known, oldest, better)
	}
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
		leaseEnds api.Instant
		since     time.Duration
		want      bool
	}{{100, 90, true}, {101, 90, false}, {100, 91, false}} {
		s := &Session{
			now: func() time.Duration { return 100 }, life: 10,
			lease: localLease{known: true, ends: test.leaseEnds}, deniedSince: test.since,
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
		s.held, s.lease = 1, localLease{offset: end}
		s.grants = map[api.GrantID]*Grant{0: {confirmed: true, heapIndex: -1}}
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
