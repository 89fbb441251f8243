package jobview

import (
	"cmp"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

// addRefusals adds the ticks that did not run. A rejected one is a problem in itself. The others
// only explain why the job is late.
func addRefusals(j *job.Info, c *api.Calendar) {
	for _, r := range []*api.Refusal{&c.Rejected, &c.TurnedAway} {
		if r.Verdict != 0 {
			j.Refusals = append(j.Refusals, job.Refusal{
				Verdict: job.Verdict(r.Verdict.String()), Cause: cause(r), At: backend.TimeOf(r.At), Host: r.Host,
				Count: int(r.Count),
			})
		}
	}
	if c.Rejected.Verdict != 0 {
		j.Problem = cmp.Or(j.Problem, fmt.Sprintf("rejected on %s: %s", c.Rejected.Host, cause(&c.Rejected)))
	}
}

// isWithheld reports whether a tick was refused because its slot's attempts are unknown. That slot
// precedes the job's history, so it never makes the job late.
func isWithheld(r *api.Refusal) bool {
	return (r.Verdict == api.TickClosed || r.Verdict == api.TickPredates) && r.Slot.IsWithheld()
}

// cause says why a tick did not run.
func cause(r *api.Refusal) string {
	switch r.Verdict {
	case api.TickDue:
		return "it did not get its lock in time, or an earlier run had not ended"
	case api.TickExhausted:
		return "its slot had no attempts left"
	case api.TickClosed, api.TickPredates:
		if r.Slot.IsWithheld() {
			return "its slot began before the job's history, so its attempts are unknown"
		}
		late, early := time.Duration(r.At-r.Slot.Deadline), time.Duration(r.Slot.Next-r.At)
		if early < late {
			return fmt.Sprintf("it arrived %s before the next slot", FormatDuration(roundGap(early)))
		}
		return fmt.Sprintf("it arrived %s after the window", FormatDuration(roundGap(late)))
	default:
		return backend.NewTickError(r.TickResult).Error()
	}
}

// roundGap keeps a tick that is an hour early from reading as 59m.
func roundGap(d time.Duration) time.Duration {
	if d > time.Minute {
		return d.Round(time.Minute)
	}
	return d.Round(time.Second)
}

// IsRefused reports whether a job needs attention although its ticks arrive. A pause is meant to
// turn them away.
func IsRefused(j *job.Info) bool {
	return j.Problem != "" || j.NeedsAttention && j.Pause == nil && turnedAway(j) != nil
}

// turnedAway returns the refusal that is not a rejection, or nil.
func turnedAway(j *job.Info) *job.Refusal {
	for i, r := range j.Refusals {
		switch r.Verdict {
		case job.TickDue, job.TickExhausted, job.TickClosed, job.TickPredates:
			return &j.Refusals[i]
		default:
		}
	}
	return nil
}
