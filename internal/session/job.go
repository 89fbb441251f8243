package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A jobRun is the run that a grant is for.
type jobRun struct {
	name  string
	token api.Token      // not necessarily Grant.token after a resume, which sorts the names
	began time.Duration  // on the lease clock
	end   *api.JobReport // for the release; nil until Finish. Session.mu guards it.
}

// checkJob validates a report for a command.
func (c *Client) checkJob(j *api.JobReport) error {
	if err := CheckName(j.Name); err != nil {
		return fmt.Errorf("the job: %w", err)
	}
	switch {
	case !c.capabilities.Jobs:
		return c.unsupported("jobs")
	case min(j.Every, j.MaxRun, j.Expect) < 0, max(j.Every, j.MaxRun, j.Expect) > api.JobIntervalMax:
		return fmt.Errorf("%w (%s)", backend.ErrInvalid, api.LimitJobInterval)
	}
	return nil
}

// endRun sets the result of the grant's run, unless it has one, and returns its report.
func (g *Grant) endRun(end api.RunEnd) *api.JobReport {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	if g.run.end == nil {
		end.Took = api.Duration(s.now() - g.run.began)
		g.run.end = &api.JobReport{Name: g.run.name, Run: g.run.token, End: end}
	}
	return g.run.end
}

// Finish is Release with the result of the grant's run. See lockapi.Grant.Finish.
func (g *Grant) Finish(ctx context.Context, end api.RunEnd) error {
	if g.run == nil {
		return g.Release(ctx)
	}
	report := g.endRun(end)
	err := g.Release(ctx)
	if errors.Is(err, backend.ErrLost) {
		return errors.Join(err, g.reportLate(ctx, *report))
	}
	return err
}

// FinishAndClose is Close with the result of a grant's run. See lockapi.Client.FinishAndClose.
func (c *Client) FinishAndClose(ctx context.Context, h Hold, end api.RunEnd) error {
	g := h.grant
	if g.run == nil {
		return c.Close(ctx)
	}
	report, reported := g.endRun(end), false
	var err error
	if g.Valid() {
		reported, err = g.session.close(ctx, report)
	}
	if !reported {
		err = cmp.Or(err, g.reportLate(ctx, *report))
	}
	return cmp.Or(err, c.Close(ctx))
}

// reportLate reports a run whose grant was lost. It might have succeeded all the same, and must
// then not be repeated.
func (g *Grant) reportLate(ctx context.Context, report api.JobReport) error {
	report.Action = api.JobEnded
	report.Proof = g.ref().Proof
	if err := g.session.client.ChangeJob(ctx, &report, 0); err != nil && !errors.Is(err, backend.ErrNotHeld) {
		return fmt.Errorf("report the result: %w: %w", backend.ErrUnknown, err)
	}
	return nil
}

// ChangeJob sends an OpJob, opening sessions as needed. Executing one twice is harmless.
func (c *Client) ChangeJob(ctx context.Context, report *api.JobReport, minHold time.Duration) error {
	if err := c.checkJob(report); err != nil {
		return err
	}
	for {
		s, err := c.Session(ctx)
		if err != nil {
			return err
		}
		command := api.Command{Op: api.OpJob, Job: report, MinHold: api.Duration(minHold)}
		r, _, err := s.command(ctx, &command, Ordinary, retryUnavailable, func() {})
		if err == nil {
			err = backend.ErrorOf(r)
		}
		if !errors.Is(err, backend.ErrSessionGone) || ctx.Err() != nil {
			return err
		}
	}
}
