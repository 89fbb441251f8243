package lockapi

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
)

// OneShot returns the client's methods for a process that runs one job and exits.
//
// Experimental: it can change or be removed in a minor release.
func (c *Client) OneShot() OneShot { return OneShot{c} }

// A OneShot has the methods that `lockd run` and the adapters for schedulers need. They give a
// job.Spec no default Zone.
//
// Experimental: it can change or be removed in a minor release.
type OneShot struct{ client *Client }

// WithJob is a.WithJob, but does not register the job ahead of its tick. If work is not "", it
// describes what the tick would run, and this host's ticks for one slot must agree on it.
func (OneShot) WithJob(a *All, s job.Spec, work string) *All {
	q := a.q
	q.Job = jobclient.StartOf(s, q.firstName())
	if t := q.Job.Tick; t != nil {
		t.Caller, t.Work = api.HashText(q.Job.Host), api.HashText(work)
	}
	return &All{q}
}

// Distinct returns a copy of a scheduled job's mutex that stands for work of its own. If two such
// mutexes of one client tick for the same job and slot, the second is rejected.
func (o OneShot) Distinct(m *Mutex) *Mutex {
	q, report, tick := m.q, *m.q.Job, *m.q.Job.Tick
	q.Job, report.Tick = &report, &tick
	tick.Caller = api.HashText(fmt.Sprintf("%s/%d/%p", report.Host, os.Getpid(), o.client))
	tick.Work = api.HashText(rand.Text())
	return &Mutex{q}
}

// FinishAndClose is Grant.Finish followed by Client.Close, in a single command. g must be one of
// the client's grants. The errors are those of Close; ErrUnknown also means that the result might
// not have been reported.
func (o OneShot) FinishAndClose(ctx context.Context, g *Grant, end job.End) error {
	return wrapError("close", "", o.client.engine.FinishAndClose(ctx, g.state, jobclient.EndOf(end)))
}

// ReportNotStarted records a run of the job s.Name that failed before it requested its lock, such
// as a command that does not exist on this host. The error is ErrNotDue, and nothing is recorded,
// if the job is not due or, without a schedule, another run has started in the last two minutes and
// has not failed. The other errors are those of Client.ScheduleJob.
func (o OneShot) ReportNotStarted(ctx context.Context, s job.Spec, cause error) error {
	report := jobclient.StartOf(s, "")
	report.Action, report.End = api.JobNotStarted, jobclient.EndOf(job.End{Result: job.NotStarted, Output: cause.Error()})
	return wrapError("report job", s.Name, o.client.engine.ChangeJob(ctx, report))
}
