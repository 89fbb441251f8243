package story

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// parseJobOption parses the options that concern a job.
func parseJobOption(t testing.TB, c *api.Command, key, value string) {
	if c.Job == nil {
		c.Job = new(api.JobReport)
	}
	switch j := c.Job; key {
	case "job":
		j.Name = parseText(t, value)
	case "every":
		j.Every = parseDuration(t, value)
	case "clock":
		c.Clock = api.WallTime(parseDuration(t, value))
	case "host":
		j.Host = parseText(t, value)
	case "manual":
		j.Manual = true
	case "result":
		for j.End.Result = api.RunOK; j.End.Result.String() != value; j.End.Result++ {
			if j.End.Result == api.RunRunning {
				t.Fatalf("no result %q", value)
			}
		}
		if c.Op == api.OpJob && j.End.Result == api.RunNotStarted {
			j.Action = api.JobNotStarted
		}
	case "code":
		j.End.Code = uint8(Number(t, value, ""))
	case "took":
		j.End.Took = parseDuration(t, value)
	case "output":
		j.End.Output = parseText(t, value)
	case "run":
		j.Run = api.Token(1<<48 + Number(t, value, "t")) // of the first epoch
		if c.Op == api.OpJob {
			j.Action = api.JobEnded
		}
	case "reporter":
		j.Proof = secret(value).Proof()
	case "expect":
		j.Action, j.Expect = api.JobExpect, parseDuration(t, value)
	case "forget":
		j.Action = api.JobForget
	default:
		t.Fatalf("no option %q", key)
	}
}
