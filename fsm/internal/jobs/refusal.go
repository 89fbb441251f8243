package jobs

import (
	"math"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// Cron can discard a tick's error, so a tick that leaves work undone also leaves a trace in its
// job. That moves no deadline. For ticks that a person might have sent, see Table.registers.

// badTick describes a rejected tick.
func badTick(c *api.Command, fault api.Verdict) api.TickResult {
	tick := c.Job.Tick
	return api.TickResult{
		Verdict: fault, Slot: tick.Slot, Given: cloneSchedule(tick.Schedule), Skew: api.Duration(tick.At - c.Clock),
		Cause: strings.Clone(tick.Cause),
	}
}

// reject refuses a tick with StatusBadTick. It creates the job if the identity's quota allows.
func (t *Table) reject(c *api.Command, by *quota.Identity, fault api.Verdict) api.Result {
	result := badTick(c, fault)
	//fault:rejection-leaves-no-trace false
	if t.registers(c.Job) {
		t.monitor(strings.Clone(c.Job.Name), by, api.Stamp{Wall: c.Clock, At: t.machine.Now()}, func(j *Job) {
			j.Rejected = nextRefusal(j.Rejected, result, c.Clock, strings.Clone(c.Job.Host))
		})
	}
	return result.Result()
}

// clearRejected follows a valid tick or declaration that replaces the rejected one. That
// proves nothing about other work, whose rival's ticks are valid.
func (j *Job) clearRejected() {
	if j.Rejected.Verdict != api.TickOtherWork {
		j.Rejected = api.Refusal{}
	}
}

// turnAway records a valid tick that does not run.
func (t *Table) turnAway(q *Request, result api.TickResult) {
	old := t.job(q.name)
	if old == nil || !q.isRoutine() {
		return
	}
	j := t.edit(old.Name, old.owner)
	j.TurnedAway = nextRefusal(j.TurnedAway, result, q.asked.Wall, q.Host)
	t.put(j)
}

func nextRefusal(last api.Refusal, result api.TickResult, at api.WallTime, host string) api.Refusal {
	r := api.Refusal{TickResult: result, At: at, Host: host, Count: 1}
	if last.Verdict == result.Verdict {
		r.Count = min(last.Count, math.MaxUint32-1) + 1
	}
	return r
}

// A caller is what one api.Tick.Caller has last asked for. Two crontab lines that share a name,
// or one function that is scheduled for each tenant, would otherwise pass for one job, and all but
// the first would be skipped in silence.
type caller struct {
	id, work uint64
	at       api.WallTime
}

// hasOtherWork reports whether a tick's caller has asked for other work since its slot began. j can
// be nil.
func (j *Job) hasOtherWork(tick *api.Tick) bool {
	return j != nil && tick.Work != 0 && slices.ContainsFunc(j.callers, func(c caller) bool {
		return c.id == tick.Caller && c.at >= tick.Slot.At && c.work != tick.Work
	})
}

// noteWork remembers the first CallersKept callers of a slot. That is enough for an alarm.
func (j *Job) noteWork(tick *api.Tick) {
	if tick.Work == 0 {
		return
	}
	j.callers = slices.DeleteFunc(slices.Clone(j.callers), func(c caller) bool {
		return c.id == tick.Caller || c.at < tick.Slot.At || api.IsFuture(c.at, tick.At)
	})
	if len(j.callers) < CallersKept {
		j.callers = append(j.callers, caller{tick.Caller, tick.Work, max(tick.At, tick.Slot.At)}) // a tick can be early
	}
}
