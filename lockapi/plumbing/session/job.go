package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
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
	if !c.capabilities.Jobs {
		return c.unsupported("jobs")
	}
	return jobclient.Check(j)
}

// tick is Session.acquire for a scheduled job. It releases a grant that has arrived too late.
func (s *Session) tick(ctx context.Context, q *Request, wait bool, queued *bool) (*Grant, error) {
	sent := s.now()
	g, err := s.acquire(ctx, q, wait, queued)
	if jobclient.IsStale(err, s.now()-sent) {
		return nil, nil
	}
	if g == nil || g.run == nil {
		return g, err
	}
	late := jobclient.CheckWindow(q.Job.Tick, g.run.slot)
	if late == nil {
		return g, err
	}
	s.mu.Lock()
	g.unused = true
	s.unlock()
	g.reportInBackground(g.endRun(api.RunEnd{Result: api.RunNotStarted, Output: late.Error()}))
	return nil, late
}

// warnOfLaterSlot logs if a tick has left its own slot without a run, and without an error.
func (c *Client) warnOfLaterSlot(j *api.JobReport, began time.Time, g *Grant, err error) {
	var granted time.Time
	if g != nil && g.run != nil {
		granted = backend.TimeOf(g.run.slot.At)
	}
	if !j.Tick.CatchUp && !j.Tick.Force && jobclient.EndsInLaterSlot(began, granted, err) {
		c.alertLog.Warn("lockd: a tick has waited until a later slot, so its own might not have run", "job", j.Name)
	}
}

// Slot returns the slot of the grant's run, or the zero value.
func (g *Grant) Slot() api.Slot {
	if g.run == nil {
		return api.Slot{}
	}
	return g.run.slot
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
		sent := s.now()
		command := api.Command{Op: api.OpJob, Job: c.jobClock.Stamp(report)}
		r, _, err := s.command(ctx, &command, Ordinary, retryUnavailable, func() {})
		if err == nil {
			err = backend.ErrorOf(r)
		}
		repeats := errors.Is(err, backend.ErrSessionGone) || jobclient.IsStale(err, s.now()-sent)
		if !repeats || ctx.Err() != nil {
			return err
		}
	}
}
