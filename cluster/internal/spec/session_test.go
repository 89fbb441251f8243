package spec

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

// A session is the system of session.pml.
type session struct {
	*service
	id       api.SessionID
	lease    lease.Lease
	renewals [3]renewal
	grant    api.Result
	holds    bool
	working  bool
	seen     bool
	deadline time.Duration // of the grant's max hold
	promised time.Duration
}

func newSession(t *testing.T) system {
	const ttl = 750 * unit
	s := &session{service: newService(t), lease: lease.New(ttl, lease.Margin(ttl))}
	opened := s.open(ttl)
	s.id = opened.Session
	s.lease.Credit(s.local, &opened)
	return s
}

func (s *session) step(action string, args []int) error {
	switch action {
	case "tick":
		s.tick(args[0], args[1])
	case "grant":
		c := acquire(s.id, "x")
		c.MaxHold = api.Duration(units(args[0]))
		s.grant, s.deadline = s.do(c), 0
	case "deliver":
		s.holds = true
	case "look":
		s.seen = true
	case "overstay": // the engine times the grace period: see TestRetentionOfEveryPair
		if s.seen {
			s.release()
		}
	case "stop":
		s.working, s.seen = false, false
		s.release()
	case "send":
		s.renewals[args[0]] = s.send(s.id)
	case "retry": // the engine keeps the time of the first send: see TestLeaseCountsFromFirstAttempt
	case "apply":
		r := &s.renewals[args[0]]
		if response := s.apply(r.command); args[1] == 1 {
			r.response = response
		}
	case "respond":
		r := &s.renewals[args[0]]
		s.lease.Credit(r.sent, &r.response)
	default:
		s.t.Fatalf("unknown action %q", action)
	}
	if s.holds {
		s.check()
	}
	return nil
}

// check is the client's check of its grant. The engine decides when to release one that has
// expired: see TestLockOutlastsTheWork.
func (s *session) check() {
	deadline := s.lease.Deadline()
	if s.grant.Until != 0 {
		s.deadline = s.lease.HoldDeadline(s.grant.Until, s.deadline)
		deadline = min(deadline, s.deadline)
	}
	s.promised = max(s.promised, deadline)
	s.holds = s.local < deadline
	s.working = s.working || s.holds
	if !s.working {
		s.release()
	}
}

func (s *session) release() {
	s.do(api.Command{Op: api.OpRelease, Session: s.id, Grant: s.grant.Grant})
}

func (s *session) isSafe() bool {
	return s.left(s.promised) == 0 || s.holds && s.service.holds(s.id, "x")
}

func (s *session) state() string {
	open := false
	s.fsm.View().Sessions(0, 1, func(api.SessionSummary) { open = true })
	return fmt.Sprintf("open=%d held=%d lease=%v grant=%v",
		bit(open), bit(s.service.holds(s.id, "x")), s.left(s.lease.Deadline()), s.left(s.promised))
}
