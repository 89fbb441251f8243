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
	window := cmp.Or(s.within, min(max(gap/2, windowMin), windowMax))
	return api.Slot{At: wall(at), Deadline: wall(at.Add(min(window, gap))), Next: wall(next), Series: s.series}
}

func wall(t time.Time) api.WallTime { return api.WallTime(t.UnixNano()) }

// Resolve finds the slot of a valid command's tick, if it has one. A backend with jobs calls it
// before it orders or forwards c.
//
// It leaves even an invalid schedule for the state machine to reject. The command might be a retry
// of one that another node, which knows the zone, has had granted.
func Resolve(c *api.Command) {
	if c.Job == nil || c.Job.Tick == nil {
		return
	}
	report, t := *c.Job, *c.Job.Tick // the sender still uses its own
	c.Job, report.Tick = &report, &t
	t.Expression, t.Days = canonical(t.Expression), 0
	t.Zone = canonicalZone(t.Zone)
	t.Slot, t.Invalid, t.Cause, t.Rules = api.Slot{}, 0, "", 0
	s, err := Parse(t.Schedule)
	if err == nil {
		t.Slot, err = s.SlotOf(time.Unix(0, int64(t.At)))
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
	s, err := Parse(j.Schedule)
	if err != nil {
		return nil, ""
	}
	at := s.next(time.Unix(0, int64(clock)).Truncate(time.Second))
	if at.IsZero() {
		return nil, ""
	}
	next := s.next(at)
	if next.IsZero() {
		return nil, ""
	}
	slots = []api.Slot{s.slot(at, next)}
	for len(slots) <= api.SlotsKept && wall(at) > j.FirstSlot {
		at, next = s.latest(at.Add(-time.Second)), at
		if at.IsZero() || wall(at) < j.FirstSlot {
			break
		}
		slots = append(slots, s.slot(at, next))
	}
	slices.Reverse(slots)
	return slots, ""
}
