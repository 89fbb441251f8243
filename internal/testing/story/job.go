package story

import (
	"testing"

	"github.com/lockd-io/lockd/fsm"
)

// parseJobOption parses the options that concern a job.
func parseJobOption(t testing.TB, c *fsm.Command, key, value string) {
	if c.Job == nil {
		c.Job = new(fsm.JobReport)
	}
	switch j := c.Job; key {
	case "job":
		j.Name = parseText(t, value)
	case "every":
		j.Every = parseDuration(t, value)
	case "clock":
		c.Clock = fsm.WallTime(parseDuration(t, value))
	case "host":
		j.Host = parseText(t, value)
	case "manual":
		j.Manual = true
	case "result":
		for j.End.Result = fsm.RunOK; j.End.Result.String() != value; j.End.Result++ {
			if j.End.Result == fsm.RunRunning {
				t.Fatalf("no result %q", value)
			}
		}
		if c.Op == fsm.OpJob && j.End.Result == fsm.RunNotStarted {
			j.Action = fsm.JobNotStarted
		}
	case "code":
		j.End.Code = uint8(Number(t, value, ""))
	case "took":
		j.End.Took = parseDuration(t, value)
	case "output":
		j.End.Output = parseText(t, value)
	case "run":
		j.Run = fsm.Token(1<<48 + Number(t, value, "t")) // of the first epoch
		if c.Op == fsm.OpJob {
			j.Action = fsm.JobEnded
		}
	case "reporter":
		j.Proof = secret(value).Proof()
	case "expect":
		j.Action, j.Expect = fsm.JobExpect, parseDuration(t, value)
	case "forget":
		j.Action = fsm.JobForget
	default:
		t.Fatalf("no option %q", key)
	}
}
