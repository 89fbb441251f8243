package session

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// A leader's worker runs "for l.Valid() { step() }", and ends in an outage. The grant is valid
// again afterwards, so no replica would ever work. A leader that is only asleep, or has a health
// probe, asks again. So the client resigns for one whose last check has failed, if it then stays
// silent for long (R2).
//
// Silence is poor evidence. All goroutines share one record of checks, so the failed check can be a
// heartbeat's, while another goroutine is in the middle of a long step. The client therefore
// resigns late, and says so early.

const (
	// silenceMin is how long any leader can stay silent.
	silenceMin = 5 * time.Minute
	// silentIntervals is how many of its longest intervals between checks it can, if that is more.
	silentIntervals = 3
	// silenceQuiet is how long the client waits before it logs that it will resign.
	silenceQuiet = 30 * time.Second
)

var errStopped = fmt.Errorf("%w: the client resigned for this leader, which had not checked again after a loss",
	backend.ErrLost)

// A term is the state of a grant that is a leadership. Session.mu guards it.
type term struct {
	checked time.Duration // when the program last checked it; the delivery counts
	longest time.Duration // interval between checks
}

// noteCheck records that the program learns now whether the grant is valid. mu must be held.
func (g *Grant) noteCheck(now time.Duration) {
	g.knownLost = !g.state.isLive()
	if t := g.term; t != nil {
		//fault:slow-leader-is-resigned skip
		t.longest = max(t.longest, now-t.checked)
		t.checked = now
	}
}

// awaitCheck resigns for a revived leader that knows only of its loss, unless a check succeeds in
// time. Another interruption ends the retention, and so the wait. mu must be held.
func (s *Session) awaitCheck(r *retention) {
	g := r.grant
	//fault:stopped-leader-stays true
	if g.term == nil || !g.knownLost {
		return
	}
	//fault:leader-in-a-step-is-resigned silenceMin -> silenceQuiet
	period := max(silenceMin, s.gracePeriod(), silentIntervals*g.term.longest)
	r.silence = time.AfterFunc(silenceQuiet, func() { s.reportSilence(r, period) })
}

// isSilent reports whether a revived leader still knows only of its loss. mu must be held.
func (s *Session) isSilent(r *retention) bool {
	s.expire(s.now())
	//fault:asking-leader-is-resigned r.grant.knownLost -> true
	return s.retained[r.grant.id] == r && r.grant.state.isLive() && r.grant.knownLost
}

// reportSilence runs after silenceQuiet, and waits for the rest of the period.
func (s *Session) reportSilence(r *retention, period time.Duration) {
	s.mu.Lock()
	isSilent := s.isSilent(r)
	if isSilent {
		r.silence = time.AfterFunc(period-silenceQuiet, func() { s.resignIfSilent(r, period) })
	}
	s.unlock()
	if isSilent {
		s.client.alertLog.Error("lockd: a leader has not checked again since a check failed, and blocks its standby: "+
			"resign if its work has ended", "name", r.grant.spec.Name, "client_resigns_in", period-silenceQuiet)
	}
}

func (s *Session) resignIfSilent(r *retention, period time.Duration) {
	s.mu.Lock()
	isSilent := s.isSilent(r)
	if isSilent {
		s.endGrant(r.grant, errStopped)
		s.releaseExpired(r.grant)
	}
	s.unlock()
	if isSilent {
		s.client.alertLog.Error("lockd: resigned for a leader that has not checked again since a check failed",
			"name", r.grant.spec.Name, "period", period)
	}
}
