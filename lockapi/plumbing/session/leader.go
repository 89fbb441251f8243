package session

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// A leader's worker runs "for l.Valid() { step() }", and ends in an outage. The grant is valid
// again afterwards, so no replica would ever work. A leader that is only asleep, or has a health
// probe, asks again. So the client resigns for one whose last check has failed, if it then stays
// silent for much longer than it ever has (R2).

const (
	// silentIntervals is how many of its longest intervals between checks a leader can stay silent.
	silentIntervals = 3
	// Until passesMin checks have passed, its intervals count as at least assumedInterval. A slow
	// probe's first check can come soon after the election, and would pass for a fast one's.
	passesMin       = 3
	assumedInterval = time.Minute
)

var errStopped = fmt.Errorf("%w: the client resigned for this leader, which had not checked again after a loss",
	backend.ErrLost)

// A term is the state of a grant that is a leadership. Session.mu guards it.
type term struct {
	checked time.Duration // when the program last checked it; the delivery counts
	longest time.Duration // interval between checks
	passes  int           // checks that have passed
}

// interval returns how long the leader might go without a check.
func (t *term) interval() time.Duration {
	//fault:young-leader-is-resigned false
	if t.passes < passesMin {
		return max(t.longest, assumedInterval)
	}
	return t.longest
}

// noteCheck records that the program learns now whether the grant is valid. mu must be held.
func (g *Grant) noteCheck(now time.Duration) {
	g.knownLost = g.cause != nil
	if t := g.term; t != nil {
		//fault:slow-leader-is-resigned skip
		t.longest = max(t.longest, now-t.checked)
		t.checked = now
		if !g.knownLost {
			t.passes = min(t.passes+1, passesMin)
		}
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
	period := max(s.gracePeriod(), silentIntervals*g.term.interval())
	r.silence = time.AfterFunc(period, func() {
		s.mu.Lock()
		s.expire(s.now())
		//fault:asking-leader-is-resigned g.knownLost -> true
		resigns := s.retained[g.id] == r && g.cause == nil && g.knownLost
		if resigns {
			s.finish(g, errStopped)
			s.releaseExpired(g)
		}
		s.unlock()
		if resigns {
			s.client.alertLog.Error("lockd: resigned for a leader that has not checked again since a check failed",
				"name", g.spec.Name, "period", period)
		}
	})
}
