// Package oneshot exposes what a client can do for `lockd run`: a process that runs one job and
// exits.
package oneshot

import (
	"context"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

// A Client has those methods of a lockapi.Client.
type Client interface {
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

// Of returns those methods of c.
func Of(c *lockapi.Client) Client { return c.Internal().(Client) }
