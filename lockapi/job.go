package lockapi

import (
	"cmp"
	"context"
	"os"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/session"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

// ErrNotDue means that a scheduled job has succeeded recently: see job.Spec.Every. The lock was not
// acquired, and there is nothing to do.
var ErrNotDue = backend.ErrNotDue

// An OverlapError is the ErrNotAcquired of a job's TryAcquire that finds an earlier tick's run
// still running: one that started longer ago than the min hold or, without one, a minute. Only one
// client gets it for each tick. Report it, because the run might be hung.
type OverlapError = backend.OverlapError

// WithJob returns a copy of m whose grants are recorded as runs of a job: see package job. End them
// with Grant.Finish; they cannot be upgraded or downgraded. Without Capabilities.Jobs, or before
// the cluster's upgrade to feature level 2 is finalized, acquires return ErrUnsupported.
func (m *Mutex) WithJob(s job.Spec) *Mutex { return &Mutex{m.q.withJob(s)} }

// WithJob returns a copy of a whose grants are runs of a job: see Mutex.WithJob.
func (a *All) WithJob(s job.Spec) *All { return &All{a.q.withJob(s)} }

func (q request) withJob(s job.Spec) request {
	first := q.Spec.Name
	if len(q.Specs) > 0 {
		first = q.Specs[0].Name
	}
	q.Job = startOf(s, first)
	return q
}

func startOf(s job.Spec, lock string) *api.JobReport {
	if s.Host == "" {
		s.Host, _ = os.Hostname()
	}
	fit := func(text string, size int) string {
		text = strings.ReplaceAll(text, "\x00", "")
		return strings.ToValidUTF8(text[:min(len(text), size)], "")
	}
	return &api.JobReport{
		Name: cmp.Or(s.Name, lock), Every: api.Duration(s.Every), MaxRun: api.Duration(s.MaxRun),
		Origin: api.Origin{
			Host: fit(s.Host, api.LabelSizeMax), User: fit(s.User, api.LabelSizeMax), Why: fit(s.Why, api.RunWhySizeMax),
			Manual: s.Manual,
		},
	}
}

// endOf never returns an invalid end, which would make the state machine reject the release.
func endOf(e job.End) api.RunEnd {
	if e.Result < job.OK || e.Result > job.Interrupted {
		e.Result = job.Failed
	}
	if e.Result == job.OK {
		e.Output = ""
	}
	return api.RunEnd{Result: e.Result, Code: uint8(e.Code), Output: e.Output[max(0, len(e.Output)-api.RunOutputSizeMax):]}
}

// Finish is Release with the result of the job's run, in the same command. A run whose grant ends
// in any other way is recorded as job.Lost. A result that clients cannot report counts as
// job.Failed. If the grant is not for a job, Finish only releases it.
//
// The errors are those of Release. After ErrLost, Finish has still reported the result, in a new
// session if necessary, unless the error also matches ErrUnknown. A scheduled job whose success was
// not reported runs again.
func (g *Grant) Finish(ctx context.Context, end job.End) error {
	return wrapError("release", g.Name, g.state.Finish(ctx, endOf(end)))
}

// FinishAndClose is Finish followed by Close, in a single command, for a process that runs one job.
// g must be one of the client's grants. The errors are those of Close; ErrUnknown also means that
// the result might not have been reported.
func (c *Client) FinishAndClose(ctx context.Context, g *Grant, end job.End) error {
	return wrapError("close", "", c.engine.FinishAndClose(ctx, g.state, endOf(end)))
}

// Jobs returns the jobs whose names start with prefix: those that need attention first, and
// otherwise sorted by name. It reads them page by page, so a long list is not an atomic snapshot.
// The errors are ErrUnsupported and those of Inspect.
func (c *Client) Jobs(ctx context.Context, prefix string) ([]job.Job, error) {
	all, err := job.List(ctx, c.engine.Inspect, backend.Query{Prefix: prefix})
	return all, wrapError("list jobs", prefix, err)
}

// Job returns one job, with the output of its failed runs, or nil if there is no such job. The
// errors are those of Jobs.
func (c *Client) Job(ctx context.Context, name string) (*job.Job, error) {
	if err := session.CheckName(name); err != nil { // an empty name would query all jobs
		return nil, wrapError("read job", name, err)
	}
	all, err := job.List(ctx, c.engine.Inspect, backend.Query{Name: name})
	if len(all) == 0 {
		return nil, wrapError("read job", name, err)
	}
	return &all[0], nil
}

// ExpectJob makes a job late whenever its last success is older than d, which is at most 400 days.
// That overrides the deadline of job.Spec.Every. A job that does not exist is created, and is late
// after d. With a d of 0, the job is never late until a run states an interval again.
//
// It needs the right to acquire the name. The error is ErrLimit if too many jobs have a deadline,
// ErrNotHeld if d is 0 and there is no such job, or ErrUnsupported. If ctx ends first, the change
// might still take effect; repeating it is harmless.
func (c *Client) ExpectJob(ctx context.Context, name string, d time.Duration) error {
	report := &api.JobReport{Name: name, Action: api.JobExpect, Expect: api.Duration(d)}
	return wrapError("expect job", name, c.engine.ChangeJob(ctx, report, 0))
}

// ForgetJob deletes a job with its history and its deadline, so that a scheduled job is due again.
// It releases no lock. The error is ErrNotHeld if there is no such job; otherwise it is like
// ExpectJob.
func (c *Client) ForgetJob(ctx context.Context, name string) error {
	return wrapError("forget job", name, c.engine.ChangeJob(ctx, &api.JobReport{Name: name, Action: api.JobForget}, 0))
}

// ReportNotStarted records a run of the job s.Name that failed before it requested its lock, such
// as a command that does not exist on this host. Nothing is recorded if the job is not due, or if
// another run has started within minHold (0 means a minute) and has not failed. The errors are
// those of ExpectJob.
func (c *Client) ReportNotStarted(ctx context.Context, s job.Spec, minHold time.Duration, cause error) error {
	report := startOf(s, "")
	report.Action, report.End = api.JobNotStarted, endOf(job.End{Result: job.NotStarted, Output: cause.Error()})
	return wrapError("report job", s.Name, c.engine.ChangeJob(ctx, report, minHold))
}
