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
// time since, and lasts for until - since of real time. It returns false if that cannot be known.
//
// until alone is not enough: machine time stops while there is no leader, and later commands
// reflect that pause. So only the commands that were applied just before since count. One applied
// at the same machine time might have been sent much later.
func (l *Lease) GuardDeadline(since, until api.Instant) (deadline time.Duration, known bool) {
	for _, s := range slices.Backward(l.past) {
		//fault:guard-counts-later-sample false
		if s.at >= since {
			continue
		}
		//fault:old-sample-counts false
		if known && since.Sub(s.at) > api.Duration(GuardRenewal) {
			break
		}
		span := time.Duration(until.Sub(s.at))
		//mutant:equivalent >= it would store the same end
		if end := s.sent + span - Margin(span); !known || end > deadline {
			deadline, known = end, true
		}
	}
	return deadline, known
}
