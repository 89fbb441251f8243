package script

import "sync/atomic"

// Counts holds a Runner's counters. The tags name their metrics.
type Counts struct {
	Scripts  int64 `counter:"lockd_scripts_total" help:"Lua scripts that this node has run for Redis clients."`
	Started  int64 `counter:"lockd_script_workers_started_total" help:"Script worker processes started."`
	TooLong  int64 `counter:"lockd_script_workers_ended_total,reason=time" help:"Script worker processes that have exited, by reason."`
	TooLarge int64 `counter:"lockd_script_workers_ended_total,reason=memory"`
	Hangs    int64 `counter:"lockd_script_workers_ended_total,reason=hang"`
	Invalid  int64 `counter:"lockd_script_workers_ended_total,reason=invalid"`
	Retired  int64 `counter:"lockd_script_workers_ended_total,reason=idle"`
	Exited   int64 `counter:"lockd_script_workers_ended_total,reason=exit"`
}

type counters struct {
	scripts, started atomic.Int64
	ends             [retired + 1]atomic.Int64
}

func (c *counters) ended(why cause) { c.ends[why].Add(1) }

// Counts returns the counters.
func (r *Runner) Counts() Counts {
	c := &r.counts
	return Counts{
		Scripts: c.scripts.Load(), Started: c.started.Load(), TooLong: c.ends[tooLong].Load(),
		TooLarge: c.ends[tooLarge].Load(),
		Hangs:    c.ends[hangs].Load(), Invalid: c.ends[invalid].Load(), Retired: c.ends[retired].Load(),
		Exited: c.ends[none].Load(),
	}
}
