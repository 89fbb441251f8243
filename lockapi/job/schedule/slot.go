package schedule

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// A timer can fire early by earlyMax, or by one of earlyParts of the time between two slots.
	earlyMax   = 2 * time.Second
	earlyParts = 4

	// By default, a window is half of the time until the next slot, so that a missed slot raises
	// its alarm well before that. It allows for clock skew, and keeps a nightly job out of the
	// morning.
	windowMin = time.Duration(api.TickSkewMax)
	windowMax = 3 * time.Hour
)

var errRare = errors.New("it must match at least once a year")

// SlotOf returns the slot of a tick. The error means that the schedule matches too rarely.
func (s *Schedule) SlotOf(tick time.Time) (api.Slot, error) {
	second := tick.Truncate(time.Second)
	at, next := s.latest(second), s.next(second)
	if !next.IsZero() && next.Sub(tick) <= min(earlyMax, next.Sub(at)/earlyParts) {
		at, next = next, s.next(next)
	}
	if at.IsZero() || next.IsZero() {
		return api.Slot{}, errRare
	}
	return s.slot(at, next), nil
}

func (s *Schedule) slot(at, next time.Time) api.Slot {
	gap := next.Sub(at)
	window := min(cmp.Or(s.within, min(max(gap/2, windowMin), windowMax)), gap) + s.delay(at)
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

// Resolve finds the slot of a valid command's tick, if it has one. A backend with jobs calls it
// before it orders or forwards c.
//
// It leaves even an invalid schedule for the state machine to reject and record. The command might
// also be a retry of one that another node, which knows the zone, has had granted.
func Resolve(c *api.Command) {
	if c.Job == nil || c.Job.Tick == nil {
		return
	}
	report, t := *c.Job, *c.Job.Tick // the sender still uses its own
	c.Job, report.Tick = &report, &t
	givenZone := t.Zone
	t.Schedule = canonical(t.Schedule)
	if t.Zone != canonicalZone(givenZone) {
		t.Offset = api.Offset{} // it belongs to the zone that the expression's prefix has replaced
	}
	t.Rules = findZone(t.Zone).rules
	t.Slot, t.Invalid, t.Cause = api.Slot{}, 0, ""
	s, err := parse(t.Schedule, t.At, t.Offset)
	if err == nil {
		t.Slot, err = s.SlotOf(timeOf(t.At))
	}
	switch {
	case errors.Is(err, ErrZone):
		t.Invalid, t.Cause = api.TickBadZone, err.Error()
	case err != nil:
		t.Invalid, t.Cause = api.TickBadExpression, err.Error()
	}
	t.Cause = strings.ToValidUTF8(t.Cause[:min(len(t.Cause), api.CauseSizeMax)], "")
}

// Slots returns api.JobView.Slots and ZoneProblem for a job with a schedule.
func Slots(j *api.Job, clock api.WallTime) (slots []api.Slot, zoneProblem string) {
	zoneProblem = describeDifference(j.Schedule.Zone, j.Ticked, j.Offset)
	s, err := parse(j.Schedule, j.Ticked, j.Offset)
	if err != nil {
		return nil, zoneProblem
	}
	at := s.next(timeOf(clock).Truncate(time.Second))
	if at.IsZero() {
		return nil, zoneProblem
	}
	next := s.next(at)
	if next.IsZero() {
		return nil, zoneProblem
	}
	slots = []api.Slot{s.slot(at, next)}
	for range api.SlotsKept {
		if wall(at) <= j.FirstSlot {
			break
		}
		at, next = s.latest(at.Add(-time.Second)), at
		if at.IsZero() || wall(at) < j.FirstSlot {
			break
		}
		slots = append(slots, s.asTicked(j, s.slot(at, next)))
	}
	slices.Reverse(slots)
	return slices.CompactFunc(slots, func(a, b api.Slot) bool { return a.At == b.At }), zoneProblem
}

// asTicked returns the slot as which a past one has run. They differ if the ticks then had an
// offset that contradicted the zone, and now have one that does not, or the reverse.
func (s *Schedule) asTicked(j *api.Job, slot api.Slot) api.Slot {
	isSlot := func(t api.WallTime) bool { return wall(s.latest(timeOf(t))) == t }
	for _, r := range j.Results {
		contains := r.Series.Equal(s.series) && r.At < slot.At && slot.At < min(r.Next, j.Ticked)
		// If only r.Next is wrong, r did not foresee a change of offset, and slot comes after it.
		if contains && (!isSlot(r.At) || isSlot(r.Next)) {
			return r.Slot
		}
	}
	return slot
}
