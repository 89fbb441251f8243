package schedule

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// schedulesPerPage bounds the work of one query: a rare schedule takes up to a millisecond.
const schedulesPerPage = 32

// AddSlots evaluates the jobs' schedules, and ends the page early if it has too many.
func AddSlots(page *backend.View) {
	evaluated := 0
	for i := range page.Jobs {
		if evaluated == schedulesPerPage {
			page.Jobs, page.More = page.Jobs[:i], true
			return
		}
		if j := &page.Jobs[i]; j.Schedule.Expression != "" {
			j.Slots, j.TZProblem = Slots(j.Job, page.Clock)
			evaluated++
		}
	}
}

// Slots returns api.JobView.Slots and ZoneProblem for a job with a schedule.
func Slots(j *api.Job, clock api.WallTime) (slots []api.Slot, zoneProblem string) {
	zoneProblem = describeDifference(j.Schedule.TZ, j.Ticked, j.Offset)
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
