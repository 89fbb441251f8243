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
func addSlots(j *job.Job, v *api.JobView, now api.WallTime) {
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
	if missed := missedSlots(j); len(missed) > 0 {
		j.Deadline = missed[0].Deadline
	} else if last := len(j.Slots) - 1; last >= 0 && needsRun(j.Slots[last]) {
		j.Deadline = j.Slots[last].Deadline
	}
	switch {
	case api.IsFuture(v.Done, now) || api.IsFuture(v.FirstSlot, next.Next):
		j.Problem = "it has slots in the future: a clock is wrong, or was"
	case now < v.RivalUntil:
		j.Problem = fmt.Sprintf("two schedules: %v runs, and %v is rejected", v.Schedule, v.Rival)
	}
}

func slotState(j *api.Job, s api.Slot, now api.WallTime) job.SlotState {
	var result api.RunResult
	if at := slices.IndexFunc(j.Results, func(r api.SlotResult) bool { return r.At == s.At }); at >= 0 {
		result = j.Results[at].Result
	}
	switch {
	case result == api.RunOK:
		return job.SlotOK
	case j.Last(func(r *api.Run) bool { return r.Running() && r.Slot.At == s.At }) != nil:
		return job.SlotRunning
	case result.IsFailure():
		return job.SlotFailed
	case now >= s.Deadline:
		return job.SlotMissed
	}
	return job.SlotDue
}

func needsRun(s job.Slot) bool { return s.State != job.SlotOK && s.State != job.SlotRunning }

// missedSlots returns the consecutive slots because of which the job is late.
func missedSlots(j *job.Job) []job.Slot {
	end := len(j.Slots)
	if end > 0 && j.Now.Before(j.Slots[end-1].Deadline) {
		end--
	}
	start := end
	for start > 0 && needsRun(j.Slots[start-1]) {
		start--
	}
	if start < end && end < len(j.Slots) && j.Slots[end].State == job.SlotOK {
		last := j.Slots[end-1]
		if j.Now.Sub(last.Deadline) >= min(last.Deadline.Sub(last.At)/2, lingerMax) {
			return nil
		}
	}
	return j.Slots[start:end]
}
