package job

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Slot is one scheduled time of a job.
type Slot struct {
	At       time.Time
	Deadline time.Time // the end of the window in which a run can start
	State    SlotState
}

// A SlotState says what became of a slot.
type SlotState string

// The states of a slot.
const (
	SlotOK      SlotState = "ok"
	SlotRunning SlotState = "running"
	SlotFailed  SlotState = "failed" // its last run has failed; until its deadline, a tick retries it
	SlotMissed  SlotState = "missed" // its window has ended, and no run has succeeded or failed
	SlotDue     SlotState = "due"    // the same, but its window is open
)

// A window can last until the next slot, whose success would then end the alarm about a missed one
// as soon as it began. So that alarm lasts for at least half of the window, up to lingerMax.
const lingerMax = time.Hour

// addSlots sets the fields that follow from the schedule.
func (j *Job) addSlots(v *api.JobView, now api.WallTime) {
	if len(v.Slots) == 0 {
		j.Problem = fmt.Sprintf("this node cannot evaluate the schedule %v", v.Schedule)
		j.Deadline = j.Now
		return
	}
	begun, next := v.Slots[:len(v.Slots)-1], v.Slots[len(v.Slots)-1]
	for _, s := range begun {
		j.Slots = append(j.Slots, Slot{backend.TimeOf(s.At), backend.TimeOf(s.Deadline), slotState(v.Job, s, now)})
	}
	j.Next, j.Deadline = backend.TimeOf(next.At), backend.TimeOf(next.Deadline)
	if missed := j.missed(); len(missed) > 0 {
		j.Deadline = missed[0].Deadline
	} else if last := len(j.Slots) - 1; last >= 0 && j.Slots[last].needsRun() {
		j.Deadline = j.Slots[last].Deadline
	}
	switch {
	case api.IsFuture(v.Done, now) || api.IsFuture(v.FirstSlot, next.Next):
		j.Problem = "it has slots in the future: a clock is wrong, or was"
	case now < v.RivalUntil:
		j.Problem = fmt.Sprintf("two schedules: %v runs, and %v is rejected", v.Schedule, v.Rival)
	}
}

func slotState(j *api.Job, s api.Slot, now api.WallTime) SlotState {
	var result api.RunResult
	if at := slices.IndexFunc(j.Results, func(r api.SlotResult) bool { return r.At == s.At }); at >= 0 {
		result = j.Results[at].Result
	}
	switch {
	case result == OK:
		return SlotOK
	case j.Last(func(r *api.Run) bool { return r.Running() && r.Slot.At == s.At }) != nil:
		return SlotRunning
	case result.IsFailure():
		return SlotFailed
	case now >= s.Deadline:
		return SlotMissed
	}
	return SlotDue
}

func (s Slot) needsRun() bool { return s.State != SlotOK && s.State != SlotRunning }

// missed returns the consecutive slots because of which the job is late.
func (j *Job) missed() []Slot {
	end := len(j.Slots)
	if end > 0 && j.Now.Before(j.Slots[end-1].Deadline) {
		end--
	}
	start := end
	for start > 0 && j.Slots[start-1].needsRun() {
		start--
	}
	if start < end && end < len(j.Slots) && j.Slots[end].State == SlotOK {
		last := j.Slots[end-1]
		if j.Now.Sub(last.Deadline) >= min(last.Deadline.Sub(last.At)/2, lingerMax) {
			return nil
		}
	}
	return j.Slots[start:end]
}
