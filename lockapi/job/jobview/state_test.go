package jobview

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/job"
)

// Each rule of a job's state, next to the case that it must not match.
func TestStateNearMisses(t *testing.T) {
	now := time.Date(2031, 5, 1, 12, 0, 0, 0, time.UTC)
	running := func(took, maxRun time.Duration, nextSlot api.WallTime) job.Run {
		slot := api.Slot{At: min(1, nextSlot), Deadline: 1, Next: nextSlot}
		r := &api.Run{RunEnd: api.RunEnd{Result: api.RunRunning}, Slot: slot}
		r.Host, r.MaxRun = "h", api.Duration(maxRun)
		return runOf(r, api.Stamp{Wall: api.WallTime(took)})
	}
	failed := job.Run{End: job.End{Result: job.TimedOut}, Host: "h", MaxRun: time.Hour}
	pause := &job.Pause{Who: "anna", Why: "freeze", Until: now.Add(time.Hour)}
	for _, c := range []struct {
		job     job.Info
		state   job.State
		summary string
	}{
		{job.Info{Runs: []job.Run{running(time.Hour, 0, 0)}}, job.StateRunning, "running for 1h on h"},
		{job.Info{Runs: []job.Run{running(time.Hour, 0, 2)}}, job.StateHung, "hung: running for 1h on h"},
		{job.Info{Runs: []job.Run{running(time.Hour+overrunMax, time.Hour, 2)}}, job.StateRunning, "running for 1h1m on h"},
		{job.Info{Runs: []job.Run{running(time.Hour+overrunMax+1, time.Hour, 0)}}, job.StateHung,
			"hung: running for 1h1m on h"},
		{job.Info{Runs: []job.Run{{End: job.End{Result: job.Stopped}}}}, job.StateStopped, "stopped on request"},
		{job.Info{Runs: []job.Run{{End: job.End{Result: job.OK}}}, Pause: pause}, job.StatePaused,
			"paused by anna until 13:00: freeze"},
		{job.Info{Runs: []job.Run{running(0, 0, 0)}, Pause: &job.Pause{Who: "ben"}}, job.StateRunning,
			"paused by ben; running for 0s on h"},
		{job.Info{Runs: []job.Run{failed}, Failures: 1}, job.StateFailed, "failed on h: time limit of 1h"},
		{job.Info{Runs: []job.Run{running(0, 0, 0), failed}, Failures: 1}, job.StateRunning, "running for 0s on h"},
		{
			job.Info{Runs: []job.Run{running(0, 0, 0), failed}, Failures: 1, Deadline: now.Add(time.Hour)},
			job.StateFailed, "failed on h: time limit of 1h; running for 0s on h",
		},
		{
			job.Info{Runs: []job.Run{running(0, 0, 0)}, Expect: time.Hour, Deadline: now.Add(-1)},
			job.StateLate, "late: no success yet, expected within 1h; running for 0s on h",
		},
	} {
		c.job.Now = now
		c.job.State = stateOf(&c.job)
		if got := Summary(&c.job, time.UTC); c.job.State != c.state || got != c.summary {
			t.Errorf("got %s (%s), want %s (%s)", c.job.State, got, c.state, c.summary)
		}
	}
}
