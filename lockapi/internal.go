package lockapi

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/job"
)

// Internal is for lockd's own packages. What it returns can change in any release.
func (c *Client) Internal() any { return oneShot{c} }

// A oneShot has the methods that only `lockd run` and the adapters need. Package
// lockapi/plumbing/session/oneshot documents them.
type oneShot struct{ *Client }

func (oneShot) WithJob(a *All, s job.Spec, work string) *All {
	q := a.q
	q.Job = startOf(s, q.firstName())
	if t := q.Job.Tick; t != nil {
		t.Caller, t.Work = api.HashText(q.Job.Host), api.HashText(work)
	}
	return &All{q}
}

func (c oneShot) Distinct(m *Mutex) *Mutex {
	q, report, tick := m.q, *m.q.Job, *m.q.Job.Tick
	q.Job, report.Tick = &report, &tick
	tick.Caller = api.HashText(fmt.Sprintf("%s/%d/%p", report.Host, os.Getpid(), c.Client))
	tick.Work = api.HashText(rand.Text())
	return &Mutex{q}
}

func (c oneShot) FinishAndClose(ctx context.Context, g *Grant, end job.End) error {
	return wrapError("close", "", c.engine.FinishAndClose(ctx, g.state, endOf(end)))
}

func (c oneShot) ReportNotStarted(ctx context.Context, s job.Spec, cause error) error {
	report := startOf(s, "")
	report.Action, report.End = api.JobNotStarted, endOf(job.End{Result: job.NotStarted, Output: cause.Error()})
	return wrapError("report job", s.Name, c.engine.ChangeJob(ctx, report))
}
