package jobs

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/transport/serving/access"
)

// Metrics are the metrics of all jobs. The field tags are as in admin.Metrics.
type Metrics struct {
	Total         int `gauge:"lockd_jobs" help:"Jobs that lockd jobs lists."`
	NeedAttention int `gauge:"lockd_jobs_needing_attention" help:"Jobs that are hung, late, misconfigured or stopped, or have failed."`
	Hidden        int `gauge:"lockd_jobs_hidden" help:"Jobs with a deadline whose metrics this client lacks the right to read."`

	ByName map[string]Gauges
}

// Gauges are the metrics of one job that has a deadline. Other jobs have none, because clients
// can create far more of them than Prometheus should store.
type Gauges struct {
	LastSuccess   time.Time `gauge:"lockd_job_last_success_timestamp_seconds,name" help:"When the job's last successful run ended; 0 if there was none."`
	Deadline      time.Time `gauge:"lockd_job_deadline_timestamp_seconds,name" help:"When the job is late unless a run succeeds."`
	Failures      int       `gauge:"lockd_job_consecutive_failures,name" help:"Runs that have failed since the last success."`
	Running       bool      `gauge:"lockd_job_running,name" help:"1 if the job is running."`
	Hung          bool      `gauge:"lockd_job_hung,name" help:"1 if a run has outlasted its time limit or, without one, its slot."`
	Misconfigured bool      `gauge:"lockd_job_misconfigured,name" help:"1 if the job's ticks are rejected or disagree, or its slots cannot be judged."`
}

// Metrics returns the metrics that a client can read. They are as recent as List, and zero if
// List would fail.
func (r *Reader) Metrics(ctx context.Context, who *access.Caller) Metrics {
	scan, err := r.scan(ctx)
	if err != nil {
		return Metrics{}
	}
	m := Metrics{
		Total: len(scan.trouble) + len(scan.others), NeedAttention: len(scan.trouble), ByName: make(map[string]Gauges),
	}
	for name, g := range scan.gauges {
		if who.May(access.Read, name) {
			m.ByName[name] = g
		} else {
			m.Hidden++
		}
	}
	return m
}
