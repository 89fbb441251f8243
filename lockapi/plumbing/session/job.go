package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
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
	g.release.isVoid = true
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

// A job whose scheduler never ticks, or whose expression is rejected next Saturday, must be noticed
// all the same. So a client registers each scheduled job as soon as the program declares it.

// declaredMax bounds the memory of a program that derives job names from its data. Further jobs are
// registered by their first ticks.
const declaredMax = 4096

// declarations are the scheduled jobs that a program has declared.
type declarations struct {
	mu     sync.Mutex // guards the fields below
	known  map[jobTerms]bool
	all    []*api.JobReport // in order, because the last schedule of a name wins
	unsent []*api.JobReport // in order; a goroutine sends the first
	stop   func() bool      // cancels declareAgain; nil before the first job
}

type jobTerms struct {
	name     string
	schedule api.Schedule
}

// Declare registers the job of an acquire in the background, unless it has no schedule or
// the client has done so before. It logs a rejection.
func (c *Client) Declare(j *api.JobReport) {
	if j.Tick == nil || c.checkJob(j) != nil {
		return
	}
	d, terms := &c.declarations, jobTerms{j.Name, j.Tick.Schedule}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.known[terms] || len(d.known) >= declaredMax {
		return
	}
	if d.known == nil {
		d.known = map[jobTerms]bool{}
		d.stop = context.AfterFunc(c.membership(), c.declareAgain)
	}
	d.known[terms] = true
	declaration := &api.JobReport{
		Name: j.Name, Action: api.JobDeclare, Origin: j.Origin, Tick: &api.Tick{Schedule: terms.schedule},
	}
	d.all = append(d.all, declaration)
	c.queueDeclarations(declaration)
}

// declareAgain registers all jobs in the cluster that the client has joined.
func (c *Client) declareAgain() {
	d := &c.declarations
	d.mu.Lock()
	defer d.mu.Unlock()
	if c.running.draining.Err() == nil {
		d.stop = context.AfterFunc(c.membership(), c.declareAgain)
		c.queueDeclarations(d.all...)
	}
}

// queueDeclarations sends at least one declaration in the background. declarations.mu must be held.
func (c *Client) queueDeclarations(jobs ...*api.JobReport) {
	d := &c.declarations
	d.unsent = append(d.unsent, jobs...)
	if len(d.unsent) == len(jobs) {
		c.Go(func() { c.sendDeclarations(jobs[0]) })
	}
}

// close keeps a backend that outlives the client from referring to it.
func (d *declarations) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stop != nil {
		d.stop()
	}
}

// sendDeclarations runs until none is left. Each fails immediately once the client is closed.
func (c *Client) sendDeclarations(first *api.JobReport) {
	for j := first; j != nil; j = c.declarations.next() {
		if err := c.ChangeJob(context.Background(), j); err != nil && !errors.Is(err, backend.ErrClosed) {
			c.alertLog.Error("lockd: cannot register a job", "job", j.Name, "error", err)
		}
	}
}

// next removes the declaration that was sent, and returns the following one, or nil.
func (d *declarations) next() *api.JobReport {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unsent = d.unsent[1:]
	if len(d.unsent) == 0 {
		return nil
	}
	return d.unsent[0]
}

// Without its report, a slot that has succeeded runs again. So a run's result outlives its grant,
// its session and its caller's context, and Close waits for it.

// unreported counts the results that the service has not confirmed yet.
type unreported struct {
	mu    sync.Mutex // guards the fields below
	count int
	none  chan struct{} // closed when count returns to 0
}

func (u *unreported) add() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.count == 0 {
		u.none = make(chan struct{})
	}
	u.count++
}

func (u *unreported) done() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.count--
	if u.count == 0 {
		close(u.none)
	}
}

// await waits until every result is confirmed: see awaitOnClose.
func (u *unreported) await(ctx context.Context, limit time.Duration) error {
	u.mu.Lock()
	count, none := u.count, u.none
	u.mu.Unlock()
	//fault:close-drops-result true
	if count == 0 {
		return nil
	}
	if err := awaitOnClose(ctx, none, limit); err != nil {
		return fmt.Errorf("report a job's result: %w: %w", backend.ErrUnknown, err)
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
	g.finishing.Add(1)
	defer g.finishing.Add(-1)
	if g.run == nil {
		return g.releaseFor(ctx, reasonOf(end))
	}
	ctx, cancel := g.outlast(ctx)
	defer cancel()
	ctx, stop := g.spareEnclosing(ctx, plainShare)
	defer stop()
	unreported := &g.session.client.unreported
	unreported.add()
	defer unreported.done()
	report := g.endRun(end)
	err := g.releaseAndReport(ctx, report)
	//fault:report-gives-up false
	if errors.Is(err, backend.ErrUnknown) {
		g.reportInBackground(report)
	}
	return err
}

// FinishLost is Finish for a lost grant whose result is not worth waiting for. It leaves one under
// which a function runs to that function.
func (g *Grant) FinishLost(end api.RunEnd) {
	if g.functions.Load() > 0 {
		return
	}
	if g.run != nil {
		g.endRun(end)
	}
	g.releaseRetained()
}

// reportInBackground releases the grant and reports its run, until the client is closed.
func (g *Grant) reportInBackground(report *api.JobReport) {
	c := g.session.client
	c.unreported.add()
	started := c.Go(func() {
		defer c.unreported.done()
		_ = g.releaseAndReport(context.Background(), report)
	})
	if !started {
		c.unreported.done()
	}
}

func (g *Grant) releaseAndReport(ctx context.Context, report *api.JobReport) error {
	err := g.Release(ctx)
	if errors.Is(err, backend.ErrLost) {
		return errors.Join(err, g.reportLate(ctx, *report))
	}
	return err
}

// FinishAndClose is Client.Close with the result of the grant's run. See
// lockapi.Grant.FinishAndClose.
func (g *Grant) FinishAndClose(ctx context.Context, end api.RunEnd) error {
	c := g.session.client
	//fault:finish-closes-under-work false
	if !c.running.cancel() {
		return errors.Join(g.Finish(ctx, end), c.Close(ctx))
	}
	if g.run == nil {
		// A store can lose a key in silence, and only a release asks. And a close ends no ticket.
		if g.ticket != nil || c.store != nil && g.Valid() {
			g.endWork()
			if err := g.releaseFor(ctx, reasonOf(end)); !errors.Is(err, errEndedAfterWork) {
				return cmp.Or(err, c.Close(ctx))
			}
		}
		return c.Close(ctx)
	}
	report, reported := g.endRun(end), false
	var err error
	if g.Valid() {
		reported, err = g.session.close(ctx, report)
	}
	if !reported {
		g.releaseRetained()
		err = g.reportLate(ctx, *report) // if it succeeds, the old session has had a TTL to end
	}
	return cmp.Or(err, c.Close(ctx))
}

// reportLate reports a run whose grant was lost. It might have succeeded all the same, and must
// then not be repeated. The report follows the release of a retained grant, and so confirms it.
func (g *Grant) reportLate(ctx context.Context, report api.JobReport) error {
	report.Action = api.JobEnded
	report.Proof = g.ref().Proof
	if err := g.session.client.ChangeJob(ctx, &report); err != nil && !errors.Is(err, backend.ErrNotHeld) {
		return fmt.Errorf("report the result: %w: %w", backend.ErrUnknown, err)
	}
	return nil
}
