package jobview

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

// A window can last until the next slot, whose success would then end the alarm about a missed one
// as soon as it began. So that alarm lasts for at least half of the window, up to lingerMax.
const lingerMax = time.Hour

// addSlots sets the fields that follow from the schedule.
func addSlots(j *job.Info, v *api.JobView, now api.WallTime) {
	if len(v.Slots) == 0 {
		j.Problem = fmt.Sprintf("this node cannot evaluate the schedule %v", v.Schedule)
		j.Deadline = j.Now
		return
	}
	begun, next := v.Slots[:len(v.Slots)-1], v.Slots[len(v.Slots)-1]
	for _, s := range begun {
		j.Slots = append(j.Slots, job.Slot{
			At: backend.TimeOf(s.At), Deadline: backend.TimeOf(s.Deadline), State: slotState(v.Job, s, now),
		})
	}
	j.Next, j.Deadline = backend.TimeOf(next.At), backend.TimeOf(next.Deadline)
	if overdue := overdueSlots(j); len(overdue) > 0 {
		j.Deadline = overdue[0].Deadline
	} else if last := len(j.Slots) - 1; last >= 0 && needsRun(j.Slots[last]) {
		j.Deadline = j.Slots[last].Deadline
	}
	if v.Missed != 0 && Running(j) == nil {
		j.Deadline = backend.TimeOf(v.Missed)
	}
	if a, b, found := v.Alternation(now); found {
		j.Problem = fmt.Sprintf("two schedules keep ticking: %v and %v", a, b)
	}
	if api.IsFuture(v.Done.At, now) || api.IsFuture(v.FirstSlot, next.Next) {
		j.Problem = "it has slots in the future: a clock is wrong, or was"
	}
}

func slotState(j *api.Job, s api.Slot, now api.WallTime) job.SlotState {
	var result api.RunResult
	for _, r := range j.Results {
		if r.Matches(s) && result != api.RunOK {
			result = r.Result
		}
	}
	switch {
	case result == api.RunOK, j.Inherits(s):
		return job.SlotOK
	case j.Last(func(r *api.Run) bool { return r.Running() && r.Slot.Matches(s) }) != nil:
		return job.SlotRunning
	case result.IsFailure():
		return job.SlotFailed
	case result == api.RunStopped && j.Last(func(r *api.Run) bool { return r.Failed() && r.Slot.Matches(s) }) != nil:
		return job.SlotFailed // only its retry was stopped
	case result == 0 && (s.Optional || j.Last(func(r *api.Run) bool { return r.Skips(s) }) != nil):
		return job.SlotSkipped
	case now >= s.Deadline:
		return job.SlotMissed
	}
	return job.SlotDue
}

func needsRun(s job.Slot) bool {
	return s.State == job.SlotDue || s.State == job.SlotFailed || s.State == job.SlotMissed
}

// overdueSlots returns the consecutive slots because of which the job is late.
func overdueSlots(j *job.Info) []job.Slot {
	slots := slices.DeleteFunc(slices.Clone(j.Slots), func(s job.Slot) bool { return s.State == job.SlotSkipped })
	end := len(slots)
	if end > 0 && j.Now.Before(slots[end-1].Deadline) {
		end--
	}
	start := end
	for start > 0 && needsRun(slots[start-1]) {
		start--
	}
	if start < end && end < len(slots) && slots[end].State == job.SlotOK {
		last := slots[end-1]
		if j.Now.Sub(last.Deadline) >= min(last.Deadline.Sub(last.At)/2, lingerMax) {
			return nil
		}
	}
	return slots[start:end]
}
