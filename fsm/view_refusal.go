package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A Refusal says who was in an acquire's way at the moment when it ended without a grant. A later
// read could not: the same entry can hand the lock on. Like a change, it is not replicated and
// takes no steps.
type Refusal struct {
	// Kind, Session and Seq identify the outcome that tells the client: the response to the acquire
	// or to its OpAbandon, or the event of its timeout.
	Kind    api.OutcomeKind
	Session api.SessionID
	Seq     api.Seq

	Spec api.LockSpec // the first that is blocked
	api.Availability
}

// RecordRefusals makes the following entries record their Refusals.
func (s *State) RecordRefusals() { s.recordsRefusals = true }

// Refusals returns those of the last entry, in the order of their outcomes. It omits requests that
// only their own holder blocks, and those for manual holds. The result is valid until the next
// Apply.
func (s *State) Refusals() []Refusal { return s.refusals }

// noteBusy records why c was refused, if it was busy, and returns the result.
func (s *State) noteBusy(r *request, c *api.Command, result api.Result) api.Result {
	if i, blamed := result.Blamed(); blamed && result.Status == api.StatusBusy {
		s.noteRefusal(api.OutcomeResponse, c.Seq, r, c.Specs[i:i+1], s.now)
	}
	return result
}

// timeoutsKept is how many refusals noteTimeout keeps, which an abandon can have to search.
const timeoutsKept = 128

// noteTimeout records what w waits for, before it times out. A client abandons a wait at about the
// same time, and can get that response before the event. So the latest are kept for noteAbandon.
func (s *State) noteTimeout(w *waiter) {
	before := len(s.refusals)
	s.noteRefusal(api.OutcomeGranted, w.seq, &w.request, w.specs, w.since)
	s.timeouts = append(s.timeouts, s.refusals[before:]...)
	s.timeouts = s.timeouts[max(0, len(s.timeouts)-timeoutsKept):]
}

// noteAbandon records what the target of an OpAbandon waits for, before it is withdrawn.
func (s *State) noteAbandon(c *api.Command) {
	if w := s.waiter(c.Session, c.Target); w != nil {
		s.noteRefusal(api.OutcomeResponse, c.Seq, &w.request, w.specs, w.since)
		return
	}
	for i := range s.timeouts {
		if t := &s.timeouts[i]; t.Session == c.Session && t.Seq == c.Target {
			s.refusals = append(s.refusals, Refusal{api.OutcomeResponse, c.Session, c.Seq, t.Spec, t.Availability})
			return
		}
	}
}

// noteRefusal records the first of specs that is blocked, for a request that was made at since.
func (s *State) noteRefusal(kind api.OutcomeKind, seq api.Seq, r *request, specs []api.LockSpec, since api.Instant) {
	if !s.recordsRefusals || r.manual != nil || s.session(r.sender) == nil {
		return
	}
	for i := range specs {
		if by := s.blockerOf(r, &specs[i], since); by.Taken() {
			s.refusals = append(s.refusals, Refusal{kind, r.sender, seq, specs[i], by})
			return
		}
	}
}

// blockerOf is LockView.AvailabilityFor without the request's own holds, its host, and the waiters
// that came after it.
func (s *State) blockerOf(r *request, spec *api.LockSpec, since api.Instant) api.Availability {
	l := s.lock(spec.Name)
	if l == nil || s.reenters(l, &r.holder, spec.Mode) {
		return api.Availability{}
	}
	host := l.valueHold()
	isGuest := host != nil && (r.isGuestOf(l, spec) || host.isDetached() && host.ticketHash() == r.keyHash)
	isOwn := func(session api.SessionID, owner string) bool { return session == r.session && owner == r.owner }
	mayPass := func(h api.HolderView) bool { return isOwn(h.Session, h.Owner) || isGuest && h.ByValue }
	view := s.Peek().Brief()
	lock := view.Summary(spec.Name, 1)
	switch by := lock.AvailabilityFor(*spec); {
	case by.Holder != nil && mayPass(*by.Holder):
		if others := slices.DeleteFunc(view.Summary(spec.Name, 2).Holders, mayPass); len(others) > 0 {
			return api.Availability{Holder: &others[0]}
		}
	case by.Waiter == nil, !isOwn(by.Waiter.Session, by.Waiter.Owner) && by.Waiter.Waiting >= s.now.Sub(since):
		return by
	}
	return api.Availability{}
}
