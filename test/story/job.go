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
	case "clock":
		c.Clock = api.WallTime(parseDuration(t, value))
	case "host":
		j.Host = parseText(t, value)
	case "historyonly":
		j.HistoryOnly = true
	case "manual":
		j.Manual = true
	case "result":
		for j.End.Result = api.RunOK; j.End.Result.String() != value; j.End.Result++ {
			if j.End.Result == api.RunRepeated {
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
		j.Run = api.Token(1<<48 + Number(t, value, "t"))
		if c.Op == api.OpJob {
			j.Action = api.JobEnded
		}
	case "reporter":
		j.Proof = secret(value).Proof()
	case "expect":
		j.Action, j.Expect = api.JobExpect, parseDuration(t, value)
	case "maxrun":
		j.MaxRun = parseDuration(t, value)
	case "declare":
		j.Action = api.JobDeclare
	case "forget":
		j.Action = api.JobForget
	case "reschedule":
		j.Action = api.JobSchedule
	default:
		parseTickOption(t, c, key, value)
	}
}

// parseTickOption parses the options of a tick. They replace a node's evaluation of its schedule:
// "tick=51h" sets both clocks to 03:00 on the third day, for a job whose window is 03:00 to 06:00.
func parseTickOption(t testing.TB, c *api.Command, key, value string) {
	const hour, day = api.WallTime(api.Hour), api.WallTime(24 * api.Hour)
	if c.Job.Tick == nil {
		c.Job.Tick = &api.Tick{Schedule: api.Schedule{Expression: "nightly", TZ: "UTC"}}
	}
	switch tick := c.Job.Tick; key {
	case "tick":
		tick.At = api.WallTime(parseDuration(t, value))
		c.Clock = tick.At
		at := tick.At - (tick.At-3*hour)%day
		tick.Slot = api.Slot{At: at, Deadline: at + 3*hour, Next: at + day}
	case "schedule":
		tick.Expression = value
	case "tz":
		tick.TZ = value
	case "shift": // its zone database puts the slot that much later
		by := api.WallTime(parseDuration(t, value))
		tick.Slot.At, tick.Slot.Deadline, tick.Slot.Next = tick.Slot.At+by, tick.Slot.Deadline+by, tick.Slot.Next+by
	case "rules":
		tick.Rules = Number(t, value, "")
	case "attempts":
		tick.Attempts = uint8(Number(t, value, ""))
	case "work":
		tick.Caller, tick.Work = api.HashText(c.Job.Host), api.HashText(value)
	case "catchup":
		tick.CatchUp = true
	case "forced":
		tick.Force = true
	case "badzone":
		tick.Invalid = api.TickBadTZ
	default:
		t.Fatalf("no option %q", key)
	}
	c.Job.Tick.Slot.Series = c.Job.Tick.Series()
}
