package fsm

import (
	"math"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// Cron can discard a tick's error, so a tick that leaves work undone also leaves a trace in its
// job. That moves no deadline. For ticks that a person might have sent, see State.registers.

// badTick describes a rejected tick.
func badTick(c *api.Command, fault api.Verdict) api.TickResult {
	t := c.Job.Tick
	return api.TickResult{
		Verdict: fault, Slot: t.Slot, Given: cloneSchedule(t.Schedule), Skew: api.Duration(t.At - c.Clock),
		Cause: strings.Clone(t.Cause),
	}
}

// reject refuses a tick with StatusBadTick. It creates the job if the identity's quota allows.
func (s *State) reject(c *api.Command, by *identity, fault api.Verdict) api.Result {
	result := badTick(c, fault)
	//fault:rejection-leaves-no-trace false
	if s.registers(c.Job) {
		s.monitor(strings.Clone(c.Job.Name), by, api.Stamp{Wall: c.Clock, At: s.now}, func(j *jobRecord) {
			j.Rejected = nextRefusal(j.Rejected, result, c.Clock, strings.Clone(c.Job.Host))
		})
	}
	return result.Result()
}

// clearRejected follows a valid tick or declaration that replaces the rejected one. That
// proves nothing about other work, whose rival's ticks are valid.
func (j *jobRecord) clearRejected() {
	if j.Rejected.Verdict != api.TickOtherWork {
		j.Rejected = api.Refusal{}
	}
}

// turnAway records a valid tick that does not run.
func (s *State) turnAway(q *runRequest, result api.TickResult) {
	old := s.job(q.name)
	if old == nil || !q.isRoutine() {
		return
	}
	j := s.editJob(old.Name, old.owner)
	j.TurnedAway = nextRefusal(j.TurnedAway, result, q.asked.Wall, q.Host)
	s.putJob(j)
}

func nextRefusal(last api.Refusal, result api.TickResult, at api.WallTime, host string) api.Refusal {
	r := api.Refusal{TickResult: result, At: at, Host: host, Count: 1}
	if last.Verdict == result.Verdict {
		r.Count = min(last.Count, math.MaxUint32-1) + 1
	}
	return r
}

// A jobCaller is what one api.Tick.Caller has last asked for. Two crontab lines that share a name,
// or one function that is scheduled for each tenant, would otherwise pass for one job, and all but
// the first would be skipped in silence.
type jobCaller struct {
	id, work uint64
	at       api.WallTime
}

// hasOtherWork reports whether a tick's caller has asked for other work since its slot began. j can
// be nil.
func (j *jobRecord) hasOtherWork(t *api.Tick) bool {
	return j != nil && t.Work != 0 && slices.ContainsFunc(j.callers, func(c jobCaller) bool {
		return c.id == t.Caller && c.at >= t.Slot.At && c.work != t.Work
	})
}

// noteWork remembers the first JobCallersKept callers of a slot. That is enough for an alarm.
func (j *jobRecord) noteWork(t *api.Tick) {
	if t.Work == 0 {
		return
	}
	j.callers = slices.DeleteFunc(slices.Clone(j.callers), func(c jobCaller) bool {
		return c.id == t.Caller || c.at < t.Slot.At || api.IsFuture(c.at, t.At)
	})
	if len(j.callers) < JobCallersKept {
		j.callers = append(j.callers, jobCaller{t.Caller, t.Work, max(t.At, t.Slot.At)}) // a tick can be early
	}
}
