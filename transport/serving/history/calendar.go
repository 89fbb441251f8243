package history

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// Machine time stops while the cluster is down. So "held for an hour" does not mean "granted an
// hour ago", and a wall-clock time needs the offset between the two clocks as it was back then.
// The log has it: the leader stamps each entry with both.

const (
	// offsetTolerance is the change of the offset that begins a new period. Smaller ones are the
	// time that an entry spent in queues.
	offsetTolerance = 2 * time.Second
	// periodsMax limits the periods. Each outage or step of a wall clock begins one.
	periodsMax = 256
)

// A period is a range of machine time during which both clocks advanced alike.
type period struct {
	from, to api.Instant
	origin   time.Time // the wall-clock time that corresponds to machine time 0
}

// AddStamp records that an entry with machine time now was appended at a wall-clock time. A zero
// time is ignored.
func (r *Recorder) AddStamp(now api.Instant, appended time.Time) {
	if appended.IsZero() {
		return
	}
	origin := appended.Round(0).Add(-time.Duration(now))
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.periods); n > 0 && origin.Sub(r.periods[n-1].origin).Abs() < offsetTolerance {
		r.periods[n-1].to = now
		return
	}
	if len(r.periods) == periodsMax {
		r.periods = slices.Delete(r.periods, 0, 1)
	}
	r.periods = append(r.periods, period{now, now, origin})
}

// WallTime returns when machine time was at, by the leader's clock. If this node has not seen the
// entries of that time, exact is false, and the true time can be earlier by the length of outages.
// The time is zero if the node has seen no later entry either.
func (r *Recorder) WallTime(at api.Instant) (wall time.Time, exact bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.periods {
		if at <= p.to {
			return p.origin.Add(time.Duration(at)), at >= p.from
		}
	}
	return time.Time{}, false
}
