package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A tick is an acquire for a job's current slot. Every host can tick any number of times: a tick is
// due only while its slot is later than the last one that succeeded, its window is open, and no
// other tick has claimed it (I14). Any other tick is refused before it can take a lock or leave a
// MinHold behind.
//
// A due tick whose lock is held waits until its window ends. Only one waits for each slot, or a job
// that cron ticks every minute would pile up thousands of processes during a day's pause.

// A slotKey identifies one slot of a job.
type slotKey struct {
	job string
	at  api.WallTime
}

// admitTick is State.admit for a tick.
func (s *State) admitTick(ss *session, r *request, c *api.Command, hash uint64) api.Result {
	if refusal := s.checkTick(r.run, c, r.identity); refusal.Status != 0 {
		return refusal
	}
	bounded := *c
	if t := c.Job.Tick; !t.Force {
		left := min(api.Duration(t.Slot.Deadline-t.At), api.WaitMax)
		if c.Wait == api.Forever || c.Wait > left {
			bounded.Wait = left
		}
	}
	return s.describeTick(r.run, s.admit(ss, ss, r, &bounded, hash))
}

// checkTick returns a nonzero refusal unless a tick is due. A valid tick registers its schedule
// either way, so that the job becomes late even if it never runs.
func (s *State) checkTick(q *runRequest, c *api.Command, by *identity) api.Result {
	t, j := c.Job.Tick, s.job(q.name)
	if fault := cmp.Or(tickFault(c), j.objection(c)); fault != 0 {
		if fault == api.TickConflict && !q.Manual {
			s.recordRival(j, t)
		}
		return badTick(fault, c, j)
	}
	verdict := s.verdict(q)
	switch {
	case verdict != api.TickDue || t.Force:
	//fault:job-ignores-window false
	case t.At >= t.Slot.Deadline:
		verdict = api.TickClosed
	case s.waitingTicks[slotKey{q.name, t.Slot.At}] > 0:
		verdict = api.TickClaimed
	}
	first := t.Slot.Next
	if verdict == api.TickDue {
		first = t.Slot.At
	}
	if j == nil || j.Schedule != t.Schedule || first < j.FirstSlot {
		if refusal := s.monitor(q.name, by, q.asked, func(j *jobRecord) { j.adopt(c, first) }); refusal.Status != 0 {
			return refusal
		}
	}
	return api.Result{Status: verdict.Status(), Body: api.TickResult{Verdict: verdict, Slot: t.Slot}.Encode()}
}

// tickFault returns what is wrong with a command's tick in itself, or 0.
func tickFault(c *api.Command) api.Verdict {
	t := c.Job.Tick
	switch skew := api.Duration(t.At - c.Clock); {
	case skew > api.TickSkewMax || skew < -api.TickSkewMax:
		return api.TickSkewed
	case t.Invalid == api.TickBadZone:
		return api.TickBadZone
	case t.Invalid != 0 || t.Slot.At <= 0:
		return api.TickBadExpression
	}
	return 0
}

// objection returns why the job rejects a command's tick, or 0. j can be nil.
func (j *jobRecord) objection(c *api.Command) api.Verdict {
	if j == nil {
		return 0
	}
	t, stored := c.Job.Tick, j.Schedule.Expression
	// If an expression could replace itself, hosts in two zones would take turns.
	replaces := t.Replaces == stored && t.Expression != stored
	switch {
	//fault:job-has-two-schedules false
	case stored != "" && !j.Schedule.SameSlots(t.Schedule) && !replaces:
		return api.TickConflict
	case api.IsFuture(j.Done, c.Clock): // otherwise every slot until then would silently count as done
		return api.TickFuture
	}
	return 0
}

// badTick returns the result of a rejected tick. j can be nil.
func badTick(fault api.Verdict, c *api.Command, j *jobRecord) api.Result {
	t := c.Job.Tick
	details := api.TickResult{Verdict: fault, Slot: t.Slot, Given: t.Schedule, Skew: api.Duration(t.At - c.Clock)}
	if j != nil {
		details.Stored = j.Schedule
	}
	return api.Result{Status: api.StatusBadTick, Body: details.Encode()}
}

// recordRival raises the alarm about a second schedule, because cron might discard the tick's
// error. It lasts until the rival has let its next window pass.
func (s *State) recordRival(old *jobRecord, t *api.Tick) {
	j := s.editJob(old.Name, old.owner)
	j.Rival = cloneSchedule(t.Schedule)
	j.RivalUntil = t.Slot.Next + t.Slot.Deadline - t.Slot.At
	s.putJob(j)
}

// adopt gives the job the schedule of a command's tick, of which first is the first slot that must
// succeed.
func (j *jobRecord) adopt(c *api.Command, first api.WallTime) {
	schedule := c.Job.Tick.Schedule
	if !j.Schedule.SameSlots(schedule) {
		j.FirstSlot = first
		j.Rival, j.RivalUntil = api.Schedule{}, 0
	}
	j.FirstSlot = min(j.FirstSlot, first)
	j.Schedule = cloneSchedule(schedule)
	if len(c.Specs) > 0 {
		j.Lock = strings.Clone(c.Specs[0].Name)
	}
}

// setSchedule executes JobSchedule.
func (s *State) setSchedule(name string, c *api.Command, by *identity) api.Result {
	if fault := tickFault(c); fault != 0 {
		return badTick(fault, c, nil)
	}
	return s.monitor(name, by, api.Stamp{Wall: c.Clock, At: s.now}, func(j *jobRecord) {
		j.adopt(c, c.Job.Tick.Slot.Next)
		j.Rival, j.RivalUntil = api.Schedule{}, 0
		if api.IsFuture(j.Done, c.Clock) {
			j.forgetFuture(c.Clock)
		}
	})
}

// forgetFuture deletes the results of slots that only a wrong clock can have reached.
func (j *jobRecord) forgetFuture(clock api.WallTime) {
	isFuture := func(r api.SlotResult) bool { return api.IsFuture(r.At, clock) }
	j.Results = slices.DeleteFunc(slices.Clone(j.Results), isFuture)
	j.Done = 0
	for _, r := range j.Results {
		if r.Result == api.RunOK {
			j.Done = r.At
		}
	}
}

// verdict returns whether the job's runs leave a tick anything to do.
func (s *State) verdict(q *runRequest) api.Verdict {
	j := s.job(q.name)
	if j == nil || q.force {
		return api.TickDue
	}
	//fault:job-runs-twice false
	if q.slot.At <= j.Done {
		return api.TickDone
	}
	if r := j.last((*runRecord).runsOnSchedule); r != nil && r.Slot.At >= q.slot.At {
		return api.TickClaimed
	}
	return api.TickDue
}

// mayRun returns 0 if a request whose locks are free can start its run, if any. A tick gets
// StatusBusy while another slot is running, whose locks need not exclude its own.
func (s *State) mayRun(q *runRequest) api.Status {
	if !q.isScheduled() {
		return 0
	}
	if status := s.verdict(q).Status(); status != 0 {
		return status
	}
	//fault:job-runs-overlap false
	if s.job(q.name).last((*runRecord).runsOnSchedule) != nil {
		return api.StatusBusy
	}
	return 0
}

// describeTick adds the slot to the result of a tick that was due. If it has waited in vain while
// another run took care of its slot, nothing was skipped.
func (s *State) describeTick(q *runRequest, r api.Result) api.Result {
	if !r.Status.DescribesTick() {
		return r
	}
	verdict := api.TickDue
	if r.Status != api.StatusOK {
		verdict = s.verdict(q)
	}
	r.Status = cmp.Or(verdict.Status(), r.Status)
	r.Body = api.TickResult{Verdict: verdict, Slot: q.slot}.Encode()
	return r
}

// countWaitingTick adds (1) or removes (-1) a waiter's claim on its slot. q can be nil.
func (s *State) countWaitingTick(q *runRequest, sign int) {
	if !q.isScheduled() {
		return
	}
	key := slotKey{q.name, q.slot.At}
	s.waitingTicks[key] += sign
	if s.waitingTicks[key] == 0 {
		delete(s.waitingTicks, key)
	}
}

// recordSlot records how a slot's run has ended, and returns the run's result. Only the first
// success counts. There can be another if a run was forced, or was repeated before its report
// arrived.
func (j *jobRecord) recordSlot(slot api.WallTime, result api.RunResult) api.RunResult {
	at, found := slices.BinarySearchFunc(j.Results, slot, func(r api.SlotResult, slot api.WallTime) int {
		return cmp.Compare(r.At, slot)
	})
	forgotten := !found && at == 0 && len(j.Results) == api.SlotsKept && slot <= j.Done
	//fault:slot-succeeds-twice false
	if forgotten || found && j.Results[at].Result == api.RunOK {
		if result == api.RunOK {
			return api.RunRepeated
		}
		return result
	}
	results := slices.Clone(j.Results)
	if !found {
		results = slices.Insert(results, at, api.SlotResult{At: slot})
	}
	results[at].Result = result
	j.Results = results[max(0, len(results)-api.SlotsKept):]
	if result == api.RunOK {
		j.Done = max(j.Done, slot)
	}
	return result
}

// cloneSchedule copies the strings, which might alias an entry.
func cloneSchedule(s api.Schedule) api.Schedule {
	return api.Schedule{Expression: strings.Clone(s.Expression), Zone: strings.Clone(s.Zone), Within: s.Within}
}
