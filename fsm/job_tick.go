package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A tick is an acquire for a job's current slot. One that is not due is refused before it can take
// a lock or leave a MinHold behind.
//
// A due tick whose lock is held waits until its window ends. Only one waits for each slot, or a job
// that cron ticks every minute would pile up thousands of processes during a day's pause.
//
// A supervisor can restart a killed job before its session has expired. If the dead run still
// claimed the slot, the restart would succeed without doing the work. So it waits for the lock.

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

// checkTick returns a nonzero refusal unless a tick is due. A scheduler's tick registers its job
// either way, so that the job needs attention even if it never runs.
func (s *State) checkTick(q *runRequest, c *api.Command, by *identity) api.Result {
	t := c.Job.Tick
	verdict := cmp.Or(tickFault(c), s.job(q.name).objection(c), s.firstVerdict(q, t))
	if verdict.Status() == api.StatusBadTick {
		return s.reject(c, by, verdict)
	}
	if !t.CatchUp && s.registers(c.Job) {
		refusal := s.monitor(q.name, by, q.asked, func(j *jobRecord) { j.noteTick(c, verdict == api.TickDue) })
		if refusal.Status != 0 {
			return refusal
		}
	}
	if t.CatchUp && verdict == api.TickDue {
		j := s.editJob(q.name, s.job(q.name).owner)
		j.noteWork(t)
		s.putJob(j)
	}
	if verdict == api.TickClosed {
		verdict = s.job(q.name).lateVerdict(q.slot)
	}
	result := api.TickResult{Verdict: verdict, Slot: q.slot}
	if verdict == api.TickPredates || verdict.Status() == api.StatusBusy {
		s.turnAway(q, result)
	}
	return result.Result()
}

// tickFault returns what is wrong with a command's tick in itself, or 0.
func tickFault(c *api.Command) api.Verdict {
	t := c.Job.Tick
	switch skew := api.Duration(t.At - c.Clock); {
	case skew > api.TickSkewMax || skew < -api.TickSkewMax:
		return api.TickSkewed
	case t.Invalid == api.TickBadTZ:
		return api.TickBadTZ
	case t.Invalid != 0 || t.Slot.At <= 0:
		return api.TickBadExpression
	}
	return 0
}

// objection returns why the job rejects a command's tick, or 0. j can be nil.
func (j *jobRecord) objection(c *api.Command) api.Verdict {
	if j != nil && api.IsFuture(j.Done.At, c.Clock) { // otherwise every slot until then would count as done
		return api.TickFuture
	}
	return 0
}

// firstVerdict is verdict for a tick that has just arrived.
func (s *State) firstVerdict(q *runRequest, t *api.Tick) api.Verdict {
	j, verdict := s.job(q.name), s.verdict(q)
	isOpen := t.At < t.Slot.Deadline
	if t.CatchUp && isOpen && verdict == api.TickClaimed {
		verdict = api.TickDue // it is checked again when the lock is free
	}
	switch {
	case t.Force:
		return verdict
	// Before the job had this schedule, a release without lockd might have run the slot.
	//fault:catch-up-repeats-work false
	case t.CatchUp && (j == nil || !j.Schedule.SameSlots(t.Schedule) || t.Slot.At < j.FirstSlot):
		return api.TickPredates
	// A person who retries a failure by hand need not repeat the crontab's directory and user.
	//fault:other-work-is-skipped false
	case isOpen && j.hasOtherWork(t) && (!q.Manual || verdict != api.TickDue):
		return api.TickOtherWork
	case verdict != api.TickDue:
		return verdict
	//fault:job-ignores-window false
	case !isOpen:
		return api.TickClosed
	case !t.CatchUp && s.isAwaited(q): // the deployment might stop the replica that waits, too
		return api.TickClaimed
	}
	return api.TickDue
}

// verdict returns whether the job's runs leave a tick anything to do.
func (s *State) verdict(q *runRequest) api.Verdict {
	j := s.job(q.name)
	if j == nil || q.force {
		return api.TickDue
	}
	//fault:job-runs-twice false
	if j.isDone(q.slot) {
		return api.TickDone
	}
	if r := j.last((*runRecord).runsOnSchedule); r != nil && s.isConnected(r.grant.Session) {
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
func (j *jobRecord) lateVerdict(slot api.Slot) api.Verdict {
	switch {
	case j == nil || slices.ContainsFunc(j.Results, func(r api.SlotResult) bool { return r.Matches(slot) }):
		return api.TickClosed
	case j.last(func(r *runRecord) bool { return r.Running() && r.Slot.Matches(slot) }) != nil:
		return api.TickClosed // its client has disconnected
	case j.last(func(r *runRecord) bool { return r.Skips(slot) }) != nil:
		return api.TickSkipped
	case slot.At < j.FirstSlot:
		return api.TickPredates
	}
	return api.TickClosed
}

// isConnected reports whether a session is open, and its connection has not been reported as ended.
func (s *State) isConnected(id api.SessionID) bool {
	ss := s.session(id)
	//fault:dead-run-claims-slot false
	if ss == nil || ss.detached {
		return false
	}
	return true
}

// isAwaited reports whether a connected client's tick waits to run a request's slot.
func (s *State) isAwaited(q *runRequest) bool {
	return slices.ContainsFunc(s.waitingTicksOf(q.name), func(w *waiter) bool {
		return w.run.slot.Matches(q.slot) && s.isConnected(w.sender)
	})
}

func (s *State) waitingTicksOf(job string) []*waiter {
	first := &waiter{request: request{run: &runRequest{name: job}}}
	all := while(s.waitingTicks, first, func(w *waiter) bool { return w.run.name == job })
	s.steps += len(all)
	return all
}

func waitingTickLess(a, b *waiter) bool {
	byJob := strings.Compare(a.run.name, b.run.name)
	return cmp.Or(byJob, cmp.Compare(a.sender, b.sender), cmp.Compare(a.seq, b.seq)) < 0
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

// describeTick adds the slot to the result of a tick that was due, unless it has one. If the tick
// has waited in vain while another run took care of its slot, nothing was skipped.
func (s *State) describeTick(q *runRequest, r api.Result) api.Result {
	if !r.Status.DescribesTick() || r.HasTick() {
		return r
	}
	result := api.TickResult{Verdict: api.TickDue, Slot: q.slot}
	if r.Status != api.StatusOK {
		result.Verdict = s.verdict(q)
		r.Status = cmp.Or(result.Verdict.Status(), r.Status)
	}
	if r.Status != api.StatusOK && r.Status != api.StatusNotDue {
		s.turnAway(q, result)
	}
	r.SetTick(result)
	return r
}

// forgetJob deletes a job, and ends its waiting ticks, which would create it again.
func (s *State) forgetJob(j *jobRecord) {
	s.deleteJob(j)
	for _, w := range s.waitingTicksOf(j.Name) {
		result := api.TickResult{Verdict: api.TickForgotten, Slot: w.run.slot}.Result()
		s.withdraw(w, result.Status)
		s.wakeQueues(w)
		s.endWait(w, result)
	}
}
