package job

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// Each rule of a job's state, next to the case that it must not match.
func TestStateNearMisses(t *testing.T) {
	now := time.Date(2031, 5, 1, 12, 0, 0, 0, time.UTC)
	running := func(took, maxRun time.Duration, nextSlot api.WallTime) Run {
		r := &api.Run{RunEnd: api.RunEnd{Result: Running}, Slot: api.Slot{At: min(1, nextSlot), Deadline: 1, Next: nextSlot}}
		r.Host, r.MaxRun = "h", api.Duration(maxRun)
		return runOf(r, api.Stamp{Wall: api.WallTime(took)})
	}
	failed := Run{End: End{Result: TimedOut}, Host: "h", MaxRun: time.Hour}
	pause := &Pause{By: "anna", Why: "freeze", Until: now.Add(time.Hour)}
	for _, c := range []struct {
		job     Job
		state   State
		summary string
	}{
		{Job{Runs: []Run{running(time.Hour, 0, 0)}}, StateRunning, "running for 1h on h"},
		{Job{Runs: []Run{running(time.Hour, 0, 2)}}, StateHung, "hung: running for 1h on h"},
		{Job{Runs: []Run{running(time.Hour+overrunMax, time.Hour, 2)}}, StateRunning, "running for 1h1m on h"},
		{Job{Runs: []Run{running(time.Hour+overrunMax+1, time.Hour, 0)}}, StateHung, "hung: running for 1h1m on h"},
		{Job{Runs: []Run{{End: End{Result: Stopped}}}}, StateStopped, "stopped on request"},
		{Job{Runs: []Run{{End: End{Result: OK}}}, Pause: pause}, StatePaused, "paused by anna until 13:00: freeze"},
		{Job{Runs: []Run{running(0, 0, 0)}, Pause: &Pause{By: "ben"}}, StateRunning, "paused by ben; running for 0s on h"},
		{Job{Runs: []Run{failed}, Failures: 1}, StateFailed, "failed on h: time limit of 1h"},
		{Job{Runs: []Run{running(0, 0, 0), failed}, Failures: 1}, StateRunning, "running for 0s on h"},
		{
			Job{Runs: []Run{running(0, 0, 0), failed}, Failures: 1, Deadline: now.Add(time.Hour)},
			StateFailed, "failed on h: time limit of 1h; running for 0s on h",
		},
		{
			Job{Runs: []Run{running(0, 0, 0)}, Expect: time.Hour, Deadline: now.Add(-1)},
			StateLate, "late: no success yet, expected within 1h; running for 0s on h",
		},
	} {
		c.job.Now = now
		c.job.State = c.job.state()
		if got := c.job.Summary(time.UTC); c.job.State != c.state || got != c.summary {
			t.Errorf("got %s (%s), want %s (%s)", c.job.State, got, c.state, c.summary)
		}
	}
}
