package backend

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// Admit prepares a valid command for the log. It hashes the secret and the hold key, stamps a
// command about a job with the wall-clock time from now, and evaluates its tick. A backend calls it
// once, before it orders or forwards c.
//
// evaluate is schedule.Evaluate, or NoJobs. It is a parameter so that clients, and backends without
// jobs, link no cron parser.
func Admit(c *api.Command, evaluate func(api.Tick) api.Tick, now func() api.WallTime) {
	if c.HasSecret() {
		c.Secret = HashSecret(c.Secret)
	}
	c.HoldKey = api.HashHoldKey(c.HoldKey)
	if c.Job == nil {
		return
	}
	c.Clock = now()
	if c.Job.Tick != nil {
		report := *c.Job // the sender still uses its own
		report.Tick = new(evaluate(*report.Tick))
		c.Job = &report
	}
}

// HostClock returns this host's wall-clock time, for a backend that knows no other clock.
func HostClock() api.WallTime { return api.WallTime(time.Now().UnixNano()) }

// NoJobs is Admit's argument for a backend without capability.Set.Jobs. It finds no slot.
func NoJobs(t api.Tick) api.Tick { return t }
