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
)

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
		// A store can lose a key in silence, and only a release asks. Nor does a close free a hold.
		if (c.store != nil || g.resumed) && g.Valid() {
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
