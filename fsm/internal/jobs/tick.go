package jobs

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A tick is an acquire for a job's current slot. One that is not due is refused before it can take
// a lock or leave a MinHold behind.
//
// A due tick whose lock is held waits until its window ends. Only one waits for each slot, or a job
// that cron ticks every minute would pile up thousands of processes during a day's pause.
//
// A supervisor can restart a killed job before its session has expired. If the dead run still
// claimed the slot, the restart would succeed without doing the work. So it waits for the lock.

// CheckTick returns a nonzero refusal unless a tick is due. A scheduler's tick registers its job
// either way, so that the job needs attention even if it never runs.
func (t *Table) CheckTick(q *Request, c *api.Command, by *quota.Identity) api.Result {
	tick := c.Job.Tick
	verdict := cmp.Or(tickFault(c), t.job(q.name).objection(c), t.firstVerdict(q, tick))
	if verdict.Status() == api.StatusBadTick {
		return t.reject(c, by, verdict)
	}
	if !tick.CatchUp && t.registers(c.Job) {
		refusal := t.monitor(q.name, by, q.asked, func(j *Job) { j.noteTick(c, verdict == api.TickDue) })
		if refusal.Status != 0 {
			return refusal
		}
	}
	if tick.CatchUp && verdict == api.TickDue {
		j := t.edit(q.name, t.job(q.name).owner)
		j.noteWork(tick)
		t.put(j)
	}
	if verdict == api.TickClosed {
		verdict = t.job(q.name).lateVerdict(q.slot)
	}
	result := api.TickResult{Verdict: verdict, Slot: q.slot}
	if verdict == api.TickPredates || verdict.Status() == api.StatusBusy {
		t.turnAway(q, result)
	}
	return result.Result()
}

// tickFault returns what is wrong with a command's tick in itself, or 0.
func tickFault(c *api.Command) api.Verdict {
	tick := c.Job.Tick
	switch skew := api.Duration(tick.At - c.Clock); {
	case skew > api.TickSkewMax || skew < -api.TickSkewMax:
		return api.TickSkewed
	case tick.Invalid == api.TickBadTZ:
		return api.TickBadTZ
	case tick.Invalid != 0 || tick.Slot.At <= 0:
		return api.TickBadExpression
	}
	return 0
}

// objection returns why the job rejects a command's tick, or 0. j can be nil.
func (j *Job) objection(c *api.Command) api.Verdict {
	if j != nil && api.IsFuture(j.Done.At, c.Clock) { // otherwise every slot until then would count as done
		return api.TickFuture
	}
	return 0
}

// firstVerdict is verdict for a tick that has just arrived.
func (t *Table) firstVerdict(q *Request, tick *api.Tick) api.Verdict {
	j, verdict := t.job(q.name), t.verdict(q)
	isOpen := tick.At < tick.Slot.Deadline
	if tick.CatchUp && isOpen && verdict == api.TickClaimed {
		verdict = api.TickDue // it is checked again when the lock is free
	}
	switch {
	case tick.Force:
		return verdict
	// Before the job had this schedule, a release without lockd might have run the slot.
	//fault:catch-up-repeats-work false
	case tick.CatchUp && (j == nil || !j.Schedule.SameSlots(tick.Schedule) || tick.Slot.At < j.FirstSlot):
		return api.TickPredates
	// A person who retries a failure by hand need not repeat the crontab's directory and user.
	//fault:other-work-is-skipped false
	case isOpen && j.hasOtherWork(tick) && (!q.Manual || verdict != api.TickDue):
		return api.TickOtherWork
	case verdict != api.TickDue:
		return verdict
	//fault:job-ignores-window false
	case !isOpen:
		return api.TickClosed
	case !tick.CatchUp && t.machine.IsAwaited(q): // the deployment might stop the replica that waits, too
		return api.TickClaimed
	}
	return api.TickDue
}

// verdict returns whether the job's runs leave a tick anything to do.
func (t *Table) verdict(q *Request) api.Verdict {
	j := t.job(q.name)
	if j == nil || q.force {
		return api.TickDue
	}
	//fault:job-runs-twice false
	if j.isDone(q.slot) {
		return api.TickDone
	}
	if r := j.last((*Run).runsOnSchedule); r != nil && t.machine.IsConnected(r.Grant.Session) {
		if r.Slot.At >= q.slot.At || r.Slot.Covers(q.slot) {
			return api.TickClaimed
		}
		if r.Skips(q.slot) {
			return api.TickSkipped
		}
	}
	//fault:job-exceeds-attempts false
	if q.attempts > 0 && j.attempts(q.slot) >= int(q.attempts) {
		return api.TickExhausted
	}
	return api.TickDue
}

// lateVerdict distinguishes a slot that needs no run from one that has failed or was missed, after
// its window. j can be nil.
func (j *Job) lateVerdict(slot api.Slot) api.Verdict {
	switch {
	case j == nil || slices.ContainsFunc(j.Results, func(r api.SlotResult) bool { return r.Matches(slot) }):
		return api.TickClosed
	case j.last(func(r *Run) bool { return r.Running() && r.Slot.Matches(slot) }) != nil:
		return api.TickClosed // its client has disconnected
	case j.last(func(r *Run) bool { return r.Skips(slot) }) != nil:
		return api.TickSkipped
	case slot.At < j.FirstSlot:
		return api.TickPredates
	}
	return api.TickClosed
}

// MayRun returns 0 if a request whose locks are free can start its run, if any. A tick gets
// StatusBusy while another slot is running, whose locks need not exclude its own.
func (t *Table) MayRun(q *Request) api.Status {
	if !q.IsScheduled() {
		return 0
	}
	if status := t.verdict(q).Status(); status != 0 {
		return status
	}
	//fault:job-runs-overlap false
	if t.job(q.name).last((*Run).runsOnSchedule) != nil {
		return api.StatusBusy
	}
	return 0
}

// DescribeTick adds the slot to the result of a tick that was due, unless it has one. If the tick
// has waited in vain while another run took care of its slot, nothing was skipped.
func (t *Table) DescribeTick(q *Request, r api.Result) api.Result {
	if !r.Status.DescribesTick() || r.HasTick() {
		return r
	}
	result := api.TickResult{Verdict: api.TickDue, Slot: q.slot}
	if r.Status != api.StatusOK {
		result.Verdict = t.verdict(q)
		r.Status = cmp.Or(result.Verdict.Status(), r.Status)
	}
	if r.Status != api.StatusOK && r.Status != api.StatusNotDue {
		t.turnAway(q, result)
	}
	r.SetTick(result)
	return r
}
