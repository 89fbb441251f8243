package lease

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// GuardRenewal is the longest interval between renewals while an acquire waits. Its name might
	// be guarded, and the margin for an older sample would use up the key's life.
	GuardRenewal = 10 * time.Second

	sampleInterval = 2 * api.Second // between the samples that are remembered
	samplesMax     = int(api.GuardHoldMax/sampleInterval) + 2
)

// remember keeps samples that cover at least the last api.GuardHoldMax, in the order of their
// machine times.
func (l *Lease) remember(s sample) {
	n := len(l.past)
	if n > 0 && s.at < l.past[n-1].at.Add(sampleInterval) {
		return
	}
	if n == samplesMax {
		l.past = slices.Delete(l.past, 0, 1)
	}
	l.past = append(l.past, s)
}

// GuardDeadline returns the deadline of a guarded name's grant, whose key was written after machine
// time since, and lasts for until - since of real time. It returns false if that cannot be known,
// or if since is 0 because the name is not guarded.
//
// until alone is not enough: machine time stops while there is no leader, and later commands
// reflect that pause. So the deadline rests on the last command sent (L2) among those that were
// applied before since. One applied at the same machine time might have been sent much later.
func (l *Lease) GuardDeadline(since, until api.Instant) (deadline time.Duration, known bool) {
	if since == 0 || !l.Credited() {
		return 0, false
	}
	var last sample
	for _, s := range append(slices.Clip(l.past), l.newest) {
		//fault:guard-counts-later-sample false
		if s.at >= since {
			continue
		}
		if !known || s.sent > last.sent {
			last, known = s, true
		}
	}
	if !known {
		return 0, false
	}
	span := time.Duration(until.Sub(last.at))
	return last.sent + span - Margin(span), true
}
