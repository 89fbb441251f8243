// Package oneshot exposes what a client can do for `lockd run`: a process that runs one job and
// exits. Adapters for schedulers use it too.
package oneshot

import (
	"context"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

// A Client has those methods of a lockapi.Client. They give a job.Spec no default Zone.
type Client interface {
	// DryRun reports whether a.Acquire would wait, and for what, without acquiring anything. The
	// result can be stale by the time it arrives: to take the locks if they are free, use
	// TryAcquire. A guarded name counts as free if no lockd client holds it, and so does a cached
	// lock. The errors are ErrConflict and those of Client.Inspect.
	DryRun(ctx context.Context, a *lockapi.All) (DryRunResult, error)

	// WithJob is a.WithJob, but does not register the job ahead of its tick. If work is not "", it
	// describes what the tick would run, and this host's ticks for one slot must agree on it.
	WithJob(a *lockapi.All, s job.Spec, work string) *lockapi.All

	// Distinct returns a copy of a scheduled job's mutex that stands for work of its own. If two
	// such mutexes of one client tick for the same job and slot, the second is rejected.
	Distinct(m *lockapi.Mutex) *lockapi.Mutex

	// FinishAndClose is Grant.Finish followed by Client.Close, in a single command. g must be one
	// of the client's grants. The errors are those of Close; ErrUnknown also means that the result
	// might not have been reported.
	FinishAndClose(ctx context.Context, g *lockapi.Grant, end job.End) error

	// ReportNotStarted records a run of the job s.Name that failed before it requested its lock,
	// such as a command that does not exist on this host. The error is ErrNotDue, and nothing is
	// recorded, if the job is not due or, without a schedule, another run has started in the last
	// two minutes and has not failed. The other errors are those of Client.ScheduleJob.
	ReportNotStarted(ctx context.Context, s job.Spec, cause error) error
}

// A DryRunResult describes what an acquire would have encountered.
type DryRunResult = struct {
	Free     bool             // the acquire would have been granted immediately
	Position int              // otherwise, its position in the longest queue, from 1
	Lock     lockapi.LockInfo // and the first lock that it would have waited for
	// Cached means that it is free only if cached locks are returned, which are possibly in use.
	// The acquire would have waited for their recall: see Mutex.WithCache.
	Cached bool
}

// Of returns those methods of c.
func Of(c *lockapi.Client) Client { return c.Internal().(Client) }
