package session

import (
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
		return fmt.Errorf("%w: the job has no Schedule, which Zone, Days, Within, Attempts, Force and CatchUp need",
			backend.ErrInvalid)
	case j.HistoryOnly:
		return fmt.Errorf("%w: a job with a Schedule cannot be HistoryOnly", backend.ErrInvalid)
	case j.Tick.Force && j.Tick.CatchUp:
		return fmt.Errorf("%w: set either Force or CatchUp, not both", backend.ErrInvalid)
	case !j.Tick.Valid():
		return fmt.Errorf("%w (%s)", backend.ErrInvalid, api.LimitSchedule)
	}
	return nil
}

// tickNow returns a report whose tick, if any, has the current time and offset. j can be nil.
func (c *Client) tickNow(j *api.JobReport) *api.JobReport {
	if j == nil || j.Tick == nil {
		return j
	}
	report, tick := *j, *j.Tick
	zone := c.zone(tick.Zone)
	now := time.Now()
	tick.At = api.WallTime(now.UnixNano())
	if zone != nil {
		_, seconds := now.In(zone).Zone()
		tick.Offset = api.Offset{Seconds: int32(seconds), Known: true}
	}
	report.Tick = &tick
	return &report
}

// zone returns a time zone, or nil if this host does not know it. It reads each zone once, as the
// program's scheduler does, so the two still agree after an update of the zone database.
func (c *Client) zone(name string) *time.Location {
	if known, found := c.zones.Load(name); found {
		return known.(*time.Location)
	}
	zone, err := time.LoadLocation(name)
	if err != nil || name == "" {
		return nil
	}
	c.zones.Store(name, zone)
	return zone
}

// isStale reports whether a tick was rejected for its time after an outage or a pause had delayed
// it. The clocks might then be right, and the state machine cannot tell, because machine time stops
// too. The client ticks again.
func isStale(err error, delay time.Duration) bool {
	e, is := errors.AsType[*backend.TickError](err)
	return is && delay > time.Duration(api.TickSkewMax)/2 && (e.Verdict == api.TickSkewed || e.Verdict == api.TickFuture)
}

// tick is Session.acquire for a scheduled job. It checks the window again when the work can start,
// on the clock that chose the slot.
func (s *Session) tick(ctx context.Context, q *Request, wait bool, queued *bool) (*Grant, error) {
	sent := s.now()
	g, err := s.acquire(ctx, q, wait, queued)
	if isStale(err, s.now()-sent) {
		return nil, nil
	}
	if g == nil || g.run == nil || g.run.slot.Deadline == 0 || q.Job.Tick.Force {
		return g, err
	}
	//fault:late-tick-runs true
	if time.Now().Before(backend.TimeOf(g.run.slot.Deadline)) {
		return g, nil
	}
	late := backend.NewTickError(api.TickResult{Verdict: api.TickDue, Slot: g.run.slot})
	s.mu.Lock()
	g.unused = true
	s.unlock()
	g.reportInBackground(g.endRun(api.RunEnd{Result: api.RunNotStarted, Output: late.Error()}))
	return nil, late
}

// Slot returns the slot of the hold's run, or the zero time.
func (h Hold) Slot() time.Time {
	if h.grant.run == nil {
		return time.Time{}
	}
	return backend.TimeOf(h.grant.run.slot.At)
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
		command := api.Command{Op: api.OpJob, Job: c.tickNow(report)}
		r, _, err := s.command(ctx, &command, Ordinary, retryUnavailable, func() {})
		if err == nil {
			err = backend.ErrorOf(r)
		}
		repeats := errors.Is(err, backend.ErrSessionGone) || isStale(err, s.now()-sent)
		if !repeats || ctx.Err() != nil {
			return err
		}
	}
}
