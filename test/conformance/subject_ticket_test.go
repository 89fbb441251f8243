//go:build unix

package conformance

import (
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// readTicket gives a resume its locks, and reports whether the ticket is well formed.
func (s *subject) readTicket(h *hold) bool {
	var err error
	if h.ticket, err = ticket.Parse(h.Ticket); err != nil {
		return false
	}
	h.Locks = nil
	for _, spec := range h.ticket.Specs {
		mode := map[api.Mode]string{api.Shared: "shared", api.Counted: "permits"}[spec.Mode]
		h.Locks = append(h.Locks,
			clientdriver.Lock{Name: spec.Name, Mode: mode, Permits: int(spec.Permits), Limit: int(spec.Limit)})
	}
	return true
}

// failResume reports the failure of a resume, and whether h is one that has failed.
func (s *subject) failResume(h *hold, status string) bool {
	if h.Ticket == "" || status != "not_held" && status != "invalid" {
		return false
	}
	h.ended = true
	response := clientdriver.Response{ID: h.ID, Error: strings.Replace(status, "not_held", "hold_ended", 1)}
	if s.bug == "quotes a ticket" {
		response.Message = h.Ticket
	} else if status == "not_held" {
		response.Message = h.Locks[0].Name
	}
	s.respond(response)
	return true
}

// frees reports whether a release also ends the ticket.
func (s *subject) frees(r clientdriver.Request, h *hold) bool {
	return r.Op == "release" && h.ticket != nil && (r.Fail == "" || s.bug == "frees after a failure")
}

// nextTicket returns the ticket of a detach or a handoff.
func (s *subject) nextTicket(r clientdriver.Request, h *hold) *ticket.Ticket {
	if h.ticket != nil && (r.Op == "hand_off" && s.bug != "hands off with a new key" || s.bug == "keeps its ticket") {
		return h.ticket.Next()
	}
	var specs []api.LockSpec
	for _, l := range h.Locks {
		specs = append(specs, map[string]api.LockSpec{
			"": backend.Exclusive(l.Name), "shared": backend.Shared(l.Name),
			"permits": backend.Permits(l.Name, l.Permits, l.Limit),
		}[l.Mode])
	}
	return ticket.New(specs)
}

func presenting(op string, t *ticket.Ticket) fields {
	var names []string
	for _, spec := range t.Specs {
		names = append(names, spec.Name)
	}
	return fields{"op": op, "names": names, "hold_key": t.Key, "stage": t.Stage}
}

func (s *subject) detach(r clientdriver.Request, h *hold) {
	t := s.nextTicket(r, h)
	request := presenting("detach", t)
	request["grant"], request["max_hold_ms"] = h.result.Grant, r.MaxHoldMillis
	id := s.send(request, func(l line) {
		if l.Status != "ok" {
			h.ended = s.bug == "ends a refused grant"
			s.respond(clientdriver.Response{ID: r.ID, Error: "invalid"})
			return
		}
		h.ended, h.detached = s.bug != "keeps a detached grant", true
		fail := func() { s.respond(clientdriver.Response{ID: r.ID, Error: "failed", Message: t.Text()}) }
		switch {
		case r.Fail == "":
			s.respond(clientdriver.Response{ID: r.ID, OK: true, Ticket: t.Text()})
		case l.KeepsTicket && s.bug != "discards a later stage", s.bug == "keeps an unsent ticket":
			fail()
		default:
			s.finishTicket(t, fail)
		}
	})
	if r.WaitMillis > 0 {
		time.AfterFunc(time.Duration(r.WaitMillis)*time.Millisecond, func() {
			s.locked(func() { s.withdrawDetach(r, h, id, t) })
		})
	}
}

// withdrawDetach gives up on a detach, unless it has its response.
func (s *subject) withdrawDetach(r clientdriver.Request, h *hold, id int64, t *ticket.Ticket) {
	if s.pending[id] == nil {
		return
	}
	delete(s.pending, id)
	h.ended = true
	if s.bug != "settles an unknown detach" {
		s.unsettled = id
	}
	s.send(fields{"op": "abandon", "target": id}, func(l line) {
		s.unsettled = 0
		if l.Status == "ended" {
			s.finishTicket(t, func() {})
		}
	})
	if s.bug != "only abandons a detach" {
		s.send(fields{"op": "release", "grant": h.result.Grant}, nil)
	}
	s.respond(clientdriver.Response{ID: r.ID, Error: "unavailable"})
}

// finishTicket ends a ticket, in as many sessions as that takes.
func (s *subject) finishTicket(t *ticket.Ticket, done func()) {
	s.send(presenting("finish", t), func(l line) {
		if l.Status == "ended" && !s.closed {
			s.finishTicket(t, done)
		} else {
			done()
		}
	})
}
