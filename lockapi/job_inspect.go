package lockapi

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// ListJobs yields the jobs whose names start with prefix, sorted by name, as List yields locks. The
// errors are ErrUnsupported and those of Inspect.
func (c *Client) ListJobs(ctx context.Context, prefix string) iter.Seq2[job.Info, error] {
	return func(yield func(job.Info, error) bool) {
		for j, err := range jobview.All(ctx, c.engine.Inspect, backend.Query{Prefix: prefix}) {
			if !yield(j, wrapError("list jobs", prefix, err)) {
				return
			}
		}
	}
}

// InspectJob returns a job's state and history, with the output of its failed runs. The errors are
// ErrNoJob and those of ListJobs.
func (c *Client) InspectJob(ctx context.Context, name string) (job.Info, error) {
	if err := session.CheckName(name); err != nil { // an empty name would query all jobs
		return job.Info{}, wrapError("inspect job", name, err)
	}
	all, err := jobview.List(ctx, c.engine.Inspect, backend.Query{Name: name})
	if len(all) == 0 {
		return job.Info{}, wrapError("inspect job", name, cmp.Or(err, ErrNoJob))
	}
	return all[0], nil
}

// ScheduleJob sets a job's schedule, from s.Schedule, s.TZ, s.Days and s.Window,
// and clears its alarms about ticks. The job is created if necessary, and is late if it misses its
// next slot, even if it never ticks. If ticks keep coming with another schedule, it adopts that.
//
// The error is a TickError for an invalid schedule, or one of those of ExpectJob.
func (c *Client) ScheduleJob(ctx context.Context, name string, s job.Spec) error {
	tick := cmp.Or(jobclient.TickOf(jobclient.WithTZ(s)), new(api.Tick))
	report := &api.JobReport{Name: name, Action: api.JobSchedule, Tick: tick}
	return c.changeJob(ctx, "schedule job", report)
}

// ExpectJob makes a job late whenever its last success is older than d, which is at most 400 days.
// It is for jobs without a schedule. A job that does not exist is created, and is late after d. A d
// of 0 removes the expectation.
//
// It needs the right to acquire the name. The error is ErrLimit if too many jobs have a deadline,
// ErrNoJob if d is 0 and there is no such job, or ErrUnsupported. If ctx ends first, the change
// might still take effect; repeating it is harmless.
func (c *Client) ExpectJob(ctx context.Context, name string, d time.Duration) error {
	report := &api.JobReport{Name: name, Action: api.JobExpect, Expect: api.Duration(d)}
	return c.changeJob(ctx, "expect job", report)
}

// ForgetJob deletes a job with its history and its schedule, so that its current slot is due again.
// It ends the ticks that wait, but releases no lock. The error is ErrNoJob if there is no such
// job; otherwise it is like ExpectJob.
func (c *Client) ForgetJob(ctx context.Context, name string) error {
	return c.changeJob(ctx, "forget job", &api.JobReport{Name: name, Action: api.JobForget})
}

func (c *Client) changeJob(ctx context.Context, op string, report *api.JobReport) error {
	err := c.engine.ChangeJob(ctx, report)
	if errors.Is(err, ErrNotHeld) { // the state machine's status for whatever does not exist
		err = ErrNoJob
	}
	return wrapError(op, report.Name, err)
}
