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
	token api.Token
	slot  api.Slot       // zero without a schedule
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
	case min(j.Grace, j.MaxRun, j.Expect) < 0, max(j.Grace, j.MaxRun, j.Expect) > api.JobIntervalMax:
		return fmt.Errorf("%w (%s)", backend.ErrInvalid, api.LimitJobInterval)
	case j.Tick == nil:
	case j.Tick.Expression == "":
		return fmt.Errorf("%w: the job has no Schedule, which Zone, Within, Replaces and Force need", backend.ErrInvalid)
	case j.HistoryOnly:
		return fmt.Errorf("%w: a job with a Schedule cannot be HistoryOnly", backend.ErrInvalid)
	case j.Tick.Zone == "":
		return fmt.Errorf("%w: cannot tell the name of this host's time zone: set the job's Zone", backend.ErrInvalid)
	case !j.Tick.Valid():
		return fmt.Errorf("%w (%s)", backend.ErrInvalid, api.LimitSchedule)
	}
	return nil
}

// tickNow returns a report whose tick, if any, has the current time. j can be nil.
func tickNow(j *api.JobReport) *api.JobReport {
	if j == nil || j.Tick == nil {
		return j
	}
	report, tick := *j, *j.Tick
	tick.At = api.WallTime(time.Now().UnixNano())
	report.Tick = &tick
	return &report
}

// tick is Session.acquire for a scheduled job, which an outage or a pause can delay for hours. The
// state machine cannot tell, because machine time stops too.
func (s *Session) tick(ctx context.Context, q *Request, wait bool, queued *bool) (*Grant, error) {
	const skewMax = time.Duration(api.TickSkewMax)
	sent := s.now()
	g, err := s.acquire(ctx, q, wait, queued)
	if e, is := errors.AsType[*backend.TickError](err); is && s.now()-sent > skewMax/2 &&
		(e.Verdict == api.TickSkewed || e.Verdict == api.TickFuture) {
		return nil, nil // the clocks might be right: tick again
	}
	if g == nil || g.run == nil || g.run.slot.Deadline == 0 || q.Job.Tick.Force {
		return g, err
	}
	//fault:late-tick-runs true
	if time.Since(backend.TimeOf(g.run.slot.Deadline)) <= skewMax {
		return g, nil
	}
	late := backend.NewTickError(api.TickResult{Verdict: api.TickDue, Slot: g.run.slot})
	g.endRun(api.RunEnd{Result: api.RunNotStarted, Output: late.Error()})
	s.client.Go(g.Discard)
	return nil, late
}

// Slot returns the slot of the hold's run, or the zero time.
func (h Hold) Slot() time.Time {
	if h.grant.run == nil {
		return time.Time{}
	}
	return backend.TimeOf(h.grant.run.slot.At)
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
	err := g.releaseAndReport(ctx, report)
	//fault:report-gives-up false
	if errors.Is(err, backend.ErrUnknown) { // without its report, a successful slot would run again
		g.session.client.Go(func() { _ = g.releaseAndReport(context.Background(), report) })
	}
	return err
}

func (g *Grant) releaseAndReport(ctx context.Context, report *api.JobReport) error {
	err := g.Release(ctx)
	if errors.Is(err, backend.ErrLost) {
		return errors.Join(err, g.reportLate(ctx, *report))
	}
	return err
}

// FinishAndClose is Close with the result of a grant's run. See package oneshot.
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
	if err := g.session.client.ChangeJob(ctx, &report); err != nil && !errors.Is(err, backend.ErrNotHeld) {
		return fmt.Errorf("report the result: %w: %w", backend.ErrUnknown, err)
	}
	return nil
}

// ChangeJob sends an OpJob, opening sessions as needed. Executing one twice is harmless.
func (c *Client) ChangeJob(ctx context.Context, report *api.JobReport) error {
	if err := c.checkJob(report); err != nil {
		return err
	}
	for {
		s, err := c.Session(ctx)
		if err != nil {
			return err
		}
		command := api.Command{Op: api.OpJob, Job: tickNow(report)}
		r, _, err := s.command(ctx, &command, Ordinary, retryUnavailable, func() {})
		if err == nil {
			err = backend.ErrorOf(r)
		}
		if !errors.Is(err, backend.ErrSessionGone) || ctx.Err() != nil {
			return err
		}
	}
}
