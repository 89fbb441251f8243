package spec

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

const sessionTTL = 750 * unit

// A session is the system of session.pml. It stands in for the engine, which calls the lease.
type session struct {
	*service
	id       api.SessionID
	lease    lease.Lease
	renewals [3]renewal
	seen     api.EventID
	promised time.Duration
	work
}

// A work is a grant, from the acquire until the application releases it.
type work struct {
	grant    api.Result
	valid    bool
	working  bool
	told     bool
	deadline time.Duration // of the grant's max hold
	since    time.Duration // when it was interrupted; 0 unless it can be revived

	revoked bool
	doom    api.EventID   // of a revoke or a wind-down
	excuse  time.Duration // until when the exception of claim 4 applies
}

func newSession(t *testing.T) system {
	s := &session{service: newService(t), lease: lease.New(sessionTTL, lease.Margin(sessionTTL))}
	opened := s.open(sessionTTL)
	s.id = opened.Session
	s.lease.Credit(s.local, &opened)
	return s
}

func (s *session) step(action string, args []int) error {
	switch action {
	case "tick":
		s.tick(args[0], args[1])
	case "grant":
		s.do(api.Command{Op: api.OpTakeover}) // ends any wind-down
		c := acquire(s.id, "x")
		c.MaxHold = api.Duration(units(args[0]))
		s.work = work{grant: s.do(c)}
	case "deliver":
		s.valid = true
	case "revive":
		if s.revives() {
			s.valid, s.since, s.excuse = true, 0, 0
		}
	case "revoke":
		s.revoke()
	case "winddown":
		s.do(api.Command{Op: api.OpWindDown})
		s.recordDoom()
	case "hear":
		s.lose()
	case "tell":
		s.told = true
		s.lose()
	case "resign": // the engine times the grace period
		if s.told {
			s.release()
		}
	case "stop":
		s.release()
		s.work = work{}
	case "send":
		s.renewals[args[0]] = s.send(s.id)
	case "retry": // the engine keeps the time of the first send: see TestLeaseCountsFromFirstAttempt
	case "apply":
		r := &s.renewals[args[0]]
		if response := s.apply(r.command); args[1] == 1 {
			r.response = response
		}
	case "respond":
		s.respond(&s.renewals[args[0]], args[1] == 1)
	default:
		s.t.Fatalf("unknown action %q", action)
	}
	if s.doom == 0 { // the model delays no other event
		s.seen = s.lastEvent
	}
	if s.valid {
		s.check()
	}
	return nil
}

func (s *session) respond(r *renewal, isRenewal bool) {
	s.lease.Credit(r.sent, &r.response)
	if !isRenewal || r.response.Status != api.StatusOK {
		return
	}
	s.lease.Renewed(r.sent, &r.response)
	if r.response.LastEvent() >= s.doom {
		s.excuse = 0
	}
}

func (s *session) revoke() {
	operator := s.open(sessionTTL).Session
	s.do(api.Command{Op: api.OpForce, Session: operator, Specs: []api.LockSpec{{Name: "x"}}})
	s.do(api.Command{Op: api.OpClose, Session: operator})
	s.revoked = true
	s.recordDoom()
}

func (s *session) recordDoom() {
	s.doom = s.lastEvent
	if s.since != 0 {
		s.excuse = s.local + sessionTTL - lease.Margin(sessionTTL)
	}
}

// lose reports a loss that is final, whatever the client has promised.
func (s *session) lose() { s.valid, s.since, s.promised, s.doom = false, 0, 0, 0 }

// validUntil returns the grant's deadline, according to the newest sample.
func (s *session) validUntil() time.Duration {
	if s.grant.Until == 0 {
		return s.lease.Deadline()
	}
	return min(s.lease.Deadline(), s.lease.HoldDeadline(s.grant.Until, s.deadline))
}

// check is the client's check of its grant. The engine decides when to release one that has
// expired: see TestLockOutlastsTheWork.
func (s *session) check() {
	if s.grant.Until != 0 { // as the engine does, even if the session's lease ends earlier
		s.deadline = s.lease.HoldDeadline(s.grant.Until, s.deadline)
	}
	until := s.validUntil()
	s.promised = max(s.promised, until)
	s.valid = s.local < until
	s.working = s.working || s.valid
	switch {
	case !s.working:
		s.release()
	case !s.valid && until == s.lease.Deadline():
		s.since = s.local
	}
}

func (s *session) revives() bool {
	return s.since != 0 && s.lease.Revives(s.since, s.local, s.seen) && s.local < s.validUntil()
}

func (s *session) release() {
	s.do(api.Command{Op: api.OpRelease, Session: s.id, Grant: s.grant.Grant})
}

func (s *session) isSafe() bool {
	if s.revives() && s.doom != 0 && s.local >= s.excuse {
		return false
	}
	return s.left(s.promised) == 0 || s.valid && (s.revoked || s.holds(s.id, "x"))
}

func (s *session) state() string {
	open := false
	s.fsm.View().Sessions(0, 1, func(api.SessionSummary) { open = true })
	state := fmt.Sprintf("open=%d held=%d lease=%v grant=%v",
		bit(open), bit(s.holds(s.id, "x")), s.left(s.lease.Deadline()), s.left(s.promised))
	if s.revives() {
		state += " revives"
	}
	return state
}
