//go:build unix

package conformance

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// stop tells a hold's work to stop, if it has any.
func (s *subject) stop(h *hold) {
	if h.running && !h.stopped {
		h.stopped = true
		s.respond(clientdriver.Response{Stop: h.ID})
	}
}

// isNested reports whether an acquire is nested in running work.
func (s *subject) isNested(h *hold) bool {
	return slices.ContainsFunc(h.Within, func(id clientdriver.ID) bool { return s.holds[id].running })
}

// A proof is a renewal that was sent after an interruption, and its last event.
type proof struct {
	sent time.Time
	last int64
}

// reviveIfProven makes an interrupted grant valid again. The driver watches every grant, so a
// leader has been told to stop.
func (s *subject) reviveIfProven(h *hold) {
	staysLost := (h.Job != nil || h.Candidate != "") && s.bug != "revives leaders and jobs"
	if !h.interrupted || staysLost || !s.retains(h) || s.closed || s.bug == "revives nothing" {
		return
	}
	hasEvents := s.seen >= s.proof.last || s.bug == "revives before its events"
	if s.proof.sent.After(h.retained) && hasEvents && s.isValid(h) {
		h.ended, h.retained = false, time.Time{}
	}
}

// retains reports whether a grant has expired, but the service might still have it.
func (s *subject) retains(h *hold) bool {
	return !h.retained.IsZero() && h.secret == s.secret && !slices.Contains(s.revoked, h.result.Grant)
}

// isReleasing reports whether a grant's release is in flight. A later request could overtake it.
func (s *subject) isReleasing(h *hold) bool {
	for _, p := range s.pending {
		if p.request["op"] == "release" && p.request["grant"] == h.result.Grant {
			return true
		}
	}
	return false
}

func (s *subject) releaseRetained(h *hold) {
	if s.retains(h) {
		s.send(fields{"op": "release", "grant": h.result.Grant}, nil)
	}
	h.retained = time.Time{}
}

// releaseIfDue resigns for a leader whose grace period has ended.
func (s *subject) releaseIfDue(h *hold) {
	grace := max(3*s.ttl, gracePeriod)
	if s.bug == "resigns after one TTL" {
		grace = s.ttl
	}
	isDue := h.Candidate != "" && time.Since(h.retained) > grace && s.bug != "never resigns"
	if isDue || s.bug == "releases at a deadline" {
		s.releaseRetained(h)
	}
}

// awaitsLastTerm reports whether a request is a campaign that would re-enter a retained term.
func (s *subject) awaitsLastTerm(r clientdriver.Request) bool {
	if r.Candidate == "" || s.bug == "re-enters its last term" {
		return false
	}
	for _, h := range s.holds {
		if h.Candidate == r.Candidate && h.Locks[0] == r.Locks[0] && (s.retains(h) || s.isReleasing(h)) {
			return true
		}
	}
	return false
}
