package lockapi

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
)

// StartOptions configure Job.Start. The zero value starts a run as Job.Tick does.
//
// Experimental: it can change or be removed in a minor release.
type StartOptions struct {
	CatchUp bool // as Job.CatchUp does
	Force   bool // as Job.Force does
	Try     bool // as All.TryAcquire does
	Locks   *All // if set, they replace the job's, with all their options
}

// Start is the first half of Tick, for a run that is not a function, such as the command of
// `lockd run`. It returns the run's grant. End that with Grant.Finish or Grant.Do: otherwise the
// run is recorded as job.Lost. The errors are Tick's, and a *TickError if the slot is not due.
//
// Experimental: it can change or be removed in a minor release.
func (j *Job) Start(ctx context.Context, o StartOptions) (*Grant, error) {
	report, err := j.report(o)
	if err != nil {
		return nil, wrapError("start job", j.name, err)
	}
	q := j.locks
	if o.Locks != nil {
		q = o.Locks.q
	}
	if q.engine != j.locks.engine {
		return nil, wrapError("start job", j.name, fmt.Errorf("%w: Locks must belong to the job's client", ErrInvalid))
	}
	q.Job = report
	return q.acquire(ctx, !o.Try)
}

// report returns the report that starts a run.
func (j *Job) report(o StartOptions) (*api.JobReport, error) {
	r, err := jobclient.StartOf(j.name, j.spec, j.locks.Who, j.locks.Why)
	switch {
	case err != nil:
		return nil, err
	case r.Tick == nil && (o.CatchUp || o.Force):
		return nil, fmt.Errorf("%w: the job has no Schedule, which Run, CatchUp and Force need", ErrInvalid)
	case r.Tick == nil:
		return r, nil
	}
	r.Tick.CatchUp, r.Tick.Force = o.CatchUp, o.Force
	caller := r.Host // each tick is another process
	if j.spec.Process == nil {
		caller = fmt.Sprintf("%s/%d/%p", r.Host, os.Getpid(), j.locks.engine)
	}
	r.Tick.Caller, r.Tick.Work = api.HashText(caller), api.HashText(j.spec.Work)
	return r, nil
}

// ReportNotStarted records a run that failed before it requested its locks, such as a command that
// does not exist on this host. It records nothing, and fails, if the job is not due or, without a
// schedule, another run has started in the last two minutes and has not failed. The other errors
// are those of Client.ScheduleJob.
//
// Experimental: it can change or be removed in a minor release.
func (j *Job) ReportNotStarted(ctx context.Context, o StartOptions, cause error) error {
	report, err := j.report(o)
	if err == nil {
		report.Action = api.JobNotStarted
		report.End = jobclient.EndOf(job.End{Result: job.NotStarted, Output: cause.Error()})
		err = j.locks.engine.ChangeJob(ctx, report)
	}
	return wrapError("report job", j.name, err)
}

// Slot is SlotOf for a grant from Job.Start.
//
// Experimental: it can change or be removed in a minor release.
func (g *Grant) Slot() time.Time { return backend.TimeOf(g.state.Slot().At) }

// Finish is Release with the result of the job's run, in the same command. If the grant is not from
// Job.Start, Finish only releases it.
//
// The error is ErrInvalid, and nothing changes, unless end has a result that a client can report.
// The other errors are those of Release. After ErrLost, Finish has still reported the result, in a
// new session if necessary, unless the error also matches ErrUnknown. The client then keeps trying,
// and Close waits for that. Until a success is reported, another tick can run its slot again.
//
// Experimental: it can change or be removed in a minor release.
func (g *Grant) Finish(ctx context.Context, end job.End) error {
	if err := jobclient.CheckEnd(end); err != nil {
		return wrapError("release", g.Name, err)
	}
	return wrapError("release", g.Name, g.state.Finish(ctx, jobclient.EndOf(end)))
}

// FinishAndClose is Finish followed by Client.Close, in a single command if nothing else runs. The
// errors are ErrInvalid and those of Close; ErrUnknown also means that the result might not have
// been reported. On Redis and etcd, the error is ErrLost if the store no longer had the lock.
//
// Experimental: it can change or be removed in a minor release.
func (g *Grant) FinishAndClose(ctx context.Context, end job.End) error {
	if err := jobclient.CheckEnd(end); err != nil {
		return wrapError("close", "", err)
	}
	return wrapError("close", "", g.state.FinishAndClose(ctx, jobclient.EndOf(end)))
}
