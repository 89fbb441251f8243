package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A releaseMode says how the program's release is sent. It is set once, as the release begins.
type releaseMode uint32

const (
	_                   releaseMode = iota // none has begun
	releaseAwaited                         // by the caller, who waits for the response
	releaseDeferred                        // likewise, but only once an abandoned upgrade is withdrawn
	releaseLate                            // as that of an expired grant, because it was interrupted
	releaseInBackground                    // without waiting: see pendingRelease
)

// A releaseRecord has the details of a grant's release. Session.mu guards it, except for the mode.
type releaseRecord struct {
	how         atomic.Uint32 // a releaseMode
	isVoid      bool          // the program never saw the grant, so its min hold must not apply
	frees       bool          // it ends the ticket of a resumed grant
	isOverdue   bool          // a caller has stopped waiting for the response
	isEnclosing bool          // an acquire has been nested in the grant
	validUntil  time.Duration // the grant's deadline, if it was valid when its function returned
	err         error         // the result
	done        chan struct{} // closed with the result; nil until a caller waits
}

func (r *releaseRecord) mode() releaseMode        { return releaseMode(r.how.Load()) }
func (r *releaseRecord) setMode(mode releaseMode) { r.how.Store(uint32(mode)) }

// await returns a channel that is closed when a release that is not over yet ends.
func (r *releaseRecord) await() <-chan struct{} {
	if r.done == nil {
		r.done = make(chan struct{})
	}
	return r.done
}

// Release ends the grant, and retries in the background if ctx ends before the response. See
// lockapi.Grant.Release.
func (g *Grant) Release(ctx context.Context) error { return g.releaseFor(ctx, byProgram) }

func (g *Grant) releaseFor(ctx context.Context, why releaseReason) error {
	ctx, cancel := g.outlast(ctx)
	defer cancel()
	ctx, stop := g.spareEnclosing(ctx, plainShare)
	defer stop()
	s := g.session
	s.mu.Lock()
	now := s.now()
	s.expire(now)
	cause := g.cause
	var workLoss error
	if g.contexts != nil {
		workLoss = g.contexts.workLoss
	}
	c := api.Command{Op: api.OpRelease, Grant: g.id, Void: g.release.isVoid, Frees: g.freesHold(why)}
	if g.run != nil {
		c.Job = g.run.end
	}
	var started <-chan struct{}
	mustSend := false
	switch d := s.detachOf(g); {
	case g.state == stateInterrupted && workLoss == nil && g.run == nil && g.ticket == nil:
		s.releaseIfRetained(g)
		s.beginRelease(g, releaseLate)
		g.stopEnclosing()
	case !g.state.isLive():
	case d != nil:
		s.withdrawDetach(d, context.Canceled, c.Frees)
		s.beginRelease(g, releaseAwaited)
	default:
		mustSend, started = true, s.releaseLive(g, &c, now)
	}
	hasRelease := g.state.hasRelease()
	g.release.frees = g.release.frees || c.Frees
	staysDetached := g.ticket != nil && cause != nil && why != afterFailure && !g.release.frees
	s.unlock()
	if started != nil {
		<-started
	}
	switch {
	//fault:release-hides-that-lock-stays false
	case staysDetached && !errors.Is(cause, errDetached) && !errors.Is(cause, backend.ErrLost):
		return errStaysDetached
	case !hasRelease && !errors.Is(cause, backend.ErrLost) && g.run == nil: // a close has released it
		return nil
	case !hasRelease:
		g.releaseRetained()
		return cause
	case g.release.mode() == releaseLate:
		return g.awaitLateRelease(ctx)
	case g.release.mode() == releaseInBackground:
		return workLoss
	case mustSend:
		g.sendRelease(ctx, &c, now)
	}
	return cmp.Or(workLoss, g.awaitRelease(ctx))
}

// releaseLive ends a live grant for its release c, and numbers c if that needs no wait. For
// started, see leavePending. mu must be held.
func (s *Session) releaseLive(g *Grant, c *api.Command, now time.Duration) (started <-chan struct{}) {
	s.endGrant(g, context.Canceled)
	switch {
	case g.upgrades.undecided != nil:
		s.beginRelease(g, releaseDeferred)
	case s.stampUrgent(c) && s.client.config.BackgroundRelease && s.mayLeavePending(g):
		s.beginRelease(g, releaseInBackground)
		started = s.leavePending(g, c, now)
	default:
		s.beginRelease(g, releaseAwaited)
	}
	//fault:close-overtakes-freeing-release false
	if c.Frees {
		s.keepAheadOfClose(g)
	}
	return started
}

// awaitLateRelease waits for the release of an interrupted grant, but not for a whole outage. The
// interruption has often canceled ctx, which says nothing about the caller's patience.
func (g *Grant) awaitLateRelease(ctx context.Context) error {
	if LossOf(ctx) != nil {
		ctx = context.WithoutCancel(ctx)
	}
	ctx, cancel := withPatience(ctx, g.TTL())
	defer cancel()
	return g.awaitRelease(ctx)
}

// sendRelease sends the release from this goroutine until ctx ends, and then from a background
// goroutine. If c already has a sequence number, sent is when it was assigned.
func (g *Grant) sendRelease(ctx context.Context, c *api.Command, sent time.Duration) {
	s := g.session
	var err error
	if c.Seq == 0 {
		sent, err = time.Duration(0), g.awaitDecided(ctx)
		if err == nil {
			sent, err = s.issue(ctx, c, nil, Urgent)
		}
	}
	if err == nil {
		within, release := backend.Join(ctx, s.ctx)
		var r api.Result
		r, err = s.do(within, c, retryAlways)
		release()
		if err == nil {
			s.finishCommand(c, sent, &r)
			g.released(&r, nil)
			return
		}
	}
	s.mu.Lock()
	over := s.over
	if later := *c; over == nil { // a copy keeps c off the heap
		s.spawn(func() {
			_ = g.awaitDecided(s.ctx)
			r, err := s.complete(&later, sent)
			g.released(&r, err)
		})
	}
	s.unlock()
	if over != nil {
		g.released(&api.Result{}, over)
	}
}

// released records the result of the release: the response r, or the end of the session.
func (g *Grant) released(r *api.Result, over error) {
	s := g.session
	err := releaseError(r, over)
	if err != nil && g.ticket != nil {
		g.finishIfSucceeded() // first, because Close waits for the release, and then for the finish
	}
	s.mu.Lock()
	defer s.unlock()
	switch {
	case !errors.Is(err, backend.ErrLost):
	case g.endedAfterWork(r, over):
		err = fmt.Errorf("%w: %w", errEndedAfterWork, err)
		if r.Status == api.StatusNotHeld { // a revocation's event might still be on its way
			s.client.backgroundLog.Warn("lockd: a grant had ended before its release, probably at its max hold",
				"name", g.spec.Name, "token", g.token)
		}
	default:
		g.reportFailedRelease(err)
	}
	if i := slices.Index(s.pendingReleases, g); i >= 0 {
		s.pendingReleases = slices.Delete(s.pendingReleases, i, i+1)
	}
	s.completeRelease(g, err)
}

// reportFailedRelease reports a loss that only the release has shown, and logs it if no caller
// waits for that. mu must be held.
func (g *Grant) reportFailedRelease(err error) {
	s := g.session
	if !s.closing { // Close ends a release that has no response yet
		g.lost(err)
	}
	if g.release.mode() == releaseInBackground || g.release.isOverdue {
		//fault:failed-release-not-logged skip
		s.client.backgroundLog.Warn("lockd: background release failed", "name", g.spec.Name, "token", g.token, "cause", err)
	}
}

// releaseError returns the error of a release, given its response r or the end of the session.
func releaseError(r *api.Result, over error) error {
	switch {
	case over != nil:
		return fmt.Errorf("%w: %w", backend.ErrLost, over)
	case r.Status == api.StatusAbandoned: // a store has not said whether it had the key
		return backend.ErrorOf(*r)
	case r.Status != api.StatusOK:
		return fmt.Errorf("%w: %w", backend.ErrLost, backend.ErrorOf(*r))
	}
	return nil
}

// awaitRelease waits for the result of the release, or until ctx ends.
func (g *Grant) awaitRelease(ctx context.Context) error {
	s := g.session
	s.mu.Lock()
	r := &g.release
	if g.state == stateReleased {
		s.unlock()
		return r.err
	}
	done := r.await()
	s.unlock()
	select {
	case <-done:
		return r.err
	case <-ctx.Done():
	}
	timer := time.NewTimer(afterEnd(ctx))
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
	s.mu.Lock()
	defer s.unlock()
	if g.state == stateReleased {
		return r.err
	}
	r.isOverdue = true
	return fmt.Errorf("%w: %w", backend.ErrUnknown, ctx.Err())
}

// Discard releases a grant that the application never received, so that its min hold does not
// apply. It returns once the service has responded or the session has ended.
func (g *Grant) Discard() { g.discard(context.Background()) }

// discard is Discard, but waits like Release.
func (g *Grant) discard(ctx context.Context) {
	g.session.mu.Lock()
	g.release.isVoid = true
	g.session.unlock()
	_ = g.Release(ctx)
}
