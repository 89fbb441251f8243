package session

import (
	"container/heap"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A paused process resumes after several of its grants have expired. The first clock check ends all
// of them.
func TestAllGrantsExpireTogether(t *testing.T) {
	s := &Session{over: backend.ErrClosed} // so it sends nothing
	const seconds = fsm.Instant(fsm.Second)
	var held, guarded []*Grant
	for _, ends := range []fsm.Instant{1, 2, 9} {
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
	loss := func(g fsm.GrantID, e fsm.EventID) *fsm.Outcome {
		return &fsm.Outcome{Kind: fsm.OutcomeLoss, Event: e, Result: fsm.Result{Grant: g, Status: fsm.StatusForced}}
	}
	for _, c := range []struct {
		what     string
		seen     fsm.EventID // all events up to this one have arrived
		answered bool        // the acquires that were sent before
		kept     bool
	}{
		{"an answer is missing", 3, false, true},
		{"an event is missing", 1, true, true},
		{"nothing is missing", 3, true, false},
	} {
		s := &Session{window: newWindow(1), lostEarly: make(map[fsm.GrantID]earlyLoss)}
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
	const since = fsm.Instant(5 * fsm.Second)
	b.credit(time.Hour, since)
	if until, known := b.guardedUntil(since, since.Add(30*fsm.Second)); known {
		t.Errorf("the client believes until %v", until)
	}
}
