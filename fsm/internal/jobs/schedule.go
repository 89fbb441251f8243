package jobs

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A schedule is deployed with the program that ticks, and rolled back with it. So every valid tick
// is judged by its own schedule, and the job's only says when it is late. The job adopts the
// schedule that was last declared or has last ticked.

// registers reports whether a tick may give its job a schedule or, if it is rejected, an alarm. One
// at a terminal might be a person's experiment, which must not disturb a monitored schedule. But a
// scheduler in a container or in tmux has a terminal too, and its job must be monitored.
func (t *Table) registers(report *api.JobReport) bool {
	j := t.job(report.Name)
	return !report.Tick.Force && (!report.Manual || j == nil || j.Schedule.Expression == "")
}

// noteTick records a valid tick that registers its job.
func (j *Job) noteTick(c *api.Command, isDue bool) {
	tick := c.Job.Tick
	first := tick.Slot.Next
	if isDue {
		first = tick.Slot.At
	}
	// In a rolling deployment, an old replica can tick after the last new one has started. If the
	// new schedule's next tick is a week away, the old one would raise false alarms until then.
	sinceDeclared := api.Duration(c.Clock - j.Declared)
	isRollout := j.Declared != 0 && sinceDeclared >= -api.TickSkewMax && sinceDeclared < api.RolloutMax
	isOld := slices.ContainsFunc(j.Streaks, func(s api.Streak) bool {
		return s.Began <= j.Declared && s.Schedule.SameSlots(tick.Schedule)
	})
	if !isRollout || !isOld || j.Schedule.SameSlots(tick.Schedule) {
		j.adopt(c, first)
	}
	j.extendStreak(tick)
	if !c.Job.Manual { // a person who tries out a crontab's line has another directory or user
		j.noteWork(tick)
	}
	if j.Rejected.Host == c.Job.Host {
		j.clearRejected()
	}
}

// adopt gives the job the schedule of a command's tick, of which first is the first slot that must
// succeed.
func (j *Job) adopt(c *api.Command, first api.WallTime) {
	tick := c.Job.Tick
	if !j.Schedule.SameSlots(tick.Schedule) {
		j.Missed = cmp.Or(j.Missed, j.overdue(c.Clock))
		j.FirstSlot = first
	}
	j.FirstSlot = min(j.FirstSlot, first)
	j.Schedule = cloneSchedule(tick.Schedule)
	j.Ticked, j.Offset = tick.At, tick.Offset
	if len(c.Specs) > 0 {
		j.Lock = strings.Clone(c.Specs[0].Name)
	}
}

// overdue returns the first slot after the last success if its ticks should have arrived by now,
// and no run explains that they have not succeeded. Otherwise it returns 0.
func (j *Job) overdue(now api.WallTime) api.WallTime {
	next := api.Slot{At: max(j.FirstSlot, j.Done.Next)}
	explains := func(r *Run) bool { return r.runsOnSchedule() || r.Skips(next) }
	if j.Schedule.Expression == "" || api.Duration(now-next.At) <= api.TickSkewMax || j.last(explains) != nil {
		return 0
	}
	return next.At
}

// extendStreak records a tick for Calendar.Alternation.
func (j *Job) extendStreak(tick *api.Tick) {
	streak := api.Streak{
		Schedule: cloneSchedule(tick.Schedule), Began: tick.At, Last: tick.Slot.At,
		Until: tick.Slot.Next + tick.Slot.Deadline - tick.Slot.At,
	}
	var others []api.Streak
	for _, old := range j.Streaks {
		switch {
		case tick.At >= old.Until:
		case old.Schedule.SameSlots(tick.Schedule):
			streak.Began = old.Began
		default:
			others = append(others, old)
		}
	}
	j.Streaks = slices.Concat(others[max(0, len(others)+1-api.StreaksKept):], []api.Streak{streak})
}

// declare executes JobDeclare.
func (t *Table) declare(c *api.Command, by *quota.Identity) api.Result {
	if fault := tickFault(c); fault != 0 {
		return t.reject(c, by, fault)
	}
	return t.monitor(strings.Clone(c.Job.Name), by, api.Stamp{Wall: c.Clock, At: t.machine.Now()}, func(j *Job) {
		j.adopt(c, c.Job.Tick.Slot.Next)
		j.Declared = c.Clock
		j.clearRejected()
	})
}

// setSchedule executes JobSchedule.
func (t *Table) setSchedule(c *api.Command, by *quota.Identity) api.Result {
	if fault := tickFault(c); fault != 0 {
		return badTick(c, fault).Result()
	}
	return t.monitor(strings.Clone(c.Job.Name), by, api.Stamp{Wall: c.Clock, At: t.machine.Now()}, func(j *Job) {
		j.adopt(c, c.Job.Tick.Slot.Next)
		j.Declared = c.Clock
		j.Missed, j.Rejected, j.callers = 0, api.Refusal{}, nil
		j.Streaks = slices.Clone(j.Streaks)
		for i := range j.Streaks {
			j.Streaks[i].Began = c.Clock // only an overlap from now on counts
		}
		if api.IsFuture(j.Done.At, c.Clock) {
			j.forgetFuture(c.Clock)
		}
	})
}

// cloneSchedule copies the strings, which might alias an entry.
func cloneSchedule(s api.Schedule) api.Schedule {
	s.Expression, s.TZ = strings.Clone(s.Expression), strings.Clone(s.TZ)
	return s
}
