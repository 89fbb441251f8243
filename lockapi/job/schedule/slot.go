package schedule

import (
	"cmp"
	"errors"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// By default, a window is half of the time until the next slot, so that a missed slot raises
	// its alarm well before that. It allows for clock skew, and keeps a nightly job out of the
	// morning.
	windowMin = time.Duration(api.TickSkewMax)
	windowMax = 3 * time.Hour
)

var errRare = errors.New("it must match at least once a year")

// slotOf returns the slot of a tick. The error means that the schedule matches too rarely.
func (s *Schedule) slotOf(tick time.Time) (api.Slot, error) {
	second := tick.Truncate(time.Second)
	at, next := s.latest(second), s.next(second)
	if !next.IsZero() && api.Duration(next.Sub(tick)) <= api.TickLead(api.Duration(next.Sub(at))) {
		at, next = next, s.next(next)
	}
	if at.IsZero() || next.IsZero() {
		return api.Slot{}, errRare
	}
	return s.slot(at, next), nil
}

func (s *Schedule) slot(at, next time.Time) api.Slot {
	gap := next.Sub(at)
	window := min(cmp.Or(s.window, min(max(gap/2, windowMin), windowMax)), gap) + s.delay(at)
	slot := api.Slot{
		At: wall(at), Deadline: wall(at.Add(min(window, gap))), Next: wall(next),
		Series: s.series, Optional: s.isOptional(at),
	}
	// The zone might be wrong about a change before the next slot. If the clocks stayed, 02:00
	// would follow 01:30 after 30 minutes instead of 90. A series of its own keeps 01:30 from
	// covering it.
	if offset := s.offset(at); offset > s.offset(next) {
		sooner := s.pattern.Next(s.reading(at)).Add(-offset)
		if slot.Covers(api.Slot{At: wall(sooner), Series: s.series}) {
			slot.Series.Expression = ^s.series.Expression
		}
	}
	return slot
}

func wall(t time.Time) api.WallTime { return api.WallTime(t.UnixNano()) }

func timeOf(t api.WallTime) time.Time { return time.Unix(0, int64(t)) }
