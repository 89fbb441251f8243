package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A releaseState tracks a Release. Session.mu guards it.
type releaseState struct {
	begun bool
	waits bool // deferred until an abandoned upgrade is withdrawn
	late  bool // of an interrupted grant
	over  bool
	// overdue means that a caller has stopped waiting for the response.
	overdue bool
	// enclosed means that an acquire has been nested in the grant.
	enclosed bool
	// background means that Release has not waited for the response. It can be read without mu.
	background atomic.Bool
	validUntil time.Duration // the grant's deadline, if it was valid when its function returned
	err        error         // the result
	done       chan struct{} // closed when over; nil until a caller waits
}

// await returns a channel that is closed when a release that is not over yet ends.
func (r *releaseState) await() <-chan struct{} {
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
	first, cause := g.cause == nil, g.cause
	var workLoss error
	if g.contexts != nil {
		workLoss = g.contexts.workLoss
	}
	if isInterrupted(cause) && workLoss == nil && g.run == nil {
		g.release.begun, g.release.late = true, true
		s.releaseIfRetained(g)
		g.stopEnclosing()
	}
	c := api.Command{Op: api.OpRelease, Grant: g.id, Void: g.unused, Frees: g.freesHold(why)}
	if g.run != nil {
		c.Job = g.run.end
	}
	var started <-chan struct{}
	if d := s.detachOf(g); d != nil && first {
		first, g.release.begun = false, true
		s.withdrawDetach(d, context.Canceled, c.Frees)
	}
	if first {
		g.release.begun, g.release.waits = true, g.upgrades.undecided != nil
		s.finish(g, context.Canceled)
		if !g.release.waits && s.stampUrgent(&c) && s.client.config.BackgroundRelease && s.mayLeavePending(g) {
			started = s.leavePending(g, &c, now)
		}
		//fault:close-overtakes-freeing-release false
		if c.Frees {
			s.keepAheadOfClose(g)
		}
	}
	begun, late := g.release.begun, g.release.late
	s.unlock()
	if started != nil {
		<-started
	}
	switch {
	case !begun && !errors.Is(cause, backend.ErrLost) && g.run == nil: // a close has released it
		return nil
	case !begun:
		g.releaseRetained()
		return cause
	case late:
		return g.awaitLateRelease(ctx)
	case g.release.background.Load():
		return workLoss
	case first:
		g.sendRelease(ctx, &c, now)
	}
	return cmp.Or(workLoss, g.awaitRelease(ctx))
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
	s.mu.Lock()
	defer s.unlock()
	err := releaseError(r, over)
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
	g.release.err = err
	if i := slices.Index(s.pendingReleases, g); i >= 0 {
		s.pendingReleases = slices.Delete(s.pendingReleases, i, i+1)
	}
	g.release.over = true
	if g.release.done != nil {
		close(g.release.done)
	}
}

// reportFailedRelease reports a loss that only the release has shown, and logs it if no caller
// waits for that. mu must be held.
func (g *Grant) reportFailedRelease(err error) {
	s := g.session
	if !s.closing { // Close ends a release that has no response yet
		g.lost(err)
	}
	if g.release.background.Load() || g.release.overdue {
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
	if r.over {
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
	if r.over {
		return r.err
	}
	r.overdue = true
	return fmt.Errorf("%w: %w", backend.ErrUnknown, ctx.Err())
}

// Discard releases a grant that the application never received, so that its min hold does not
// apply. It returns once the service has responded or the session has ended.
func (g *Grant) Discard() { g.discard(context.Background()) }

// discard is Discard, but waits like Release.
func (g *Grant) discard(ctx context.Context) {
	g.session.mu.Lock()
	g.unused = true
	g.session.unlock()
	_ = g.Release(ctx)
}

// With Config.BackgroundRelease, Release returns before the service has responded. The release is
// pending until then. A session's concurrent commands execute in any order, so a try that follows
// could find the lock held by its own client. A call therefore waits for the pending releases that
// overlap it. Only an acquire that would queue behind them anyway does not, which lets a loop's
// release and next acquire share a log entry.

// pendingReleasesMax limits a session's pending releases to a quarter of its window. Further ones
// wait for their responses, which slows down a caller that outruns the service.
const pendingReleasesMax = api.WindowSize / 4

// mayLeavePending reports whether the release of g, which has its sequence number, can return
// before its response. mu must be held.
func (s *Session) mayLeavePending(g *Grant) bool {
	switch {
	case !s.client.capabilities.Expiry: // a host-local release is faster than a switch of goroutines
		return false
	//fault:pending-releases-unbounded false
	case len(s.pendingReleases) >= pendingReleasesMax:
		return false
	//fault:job-result-left-pending false
	case g.run != nil: // its result must be recorded
		return false
	case g.unused: // a close that overtook it would leave a min hold
		return false
	}
	// Deadlock detection would count the hold against its owner's acquires, and those nested in it.
	return strings.HasPrefix(g.owner, admin.OwnerPrefix) && g.upgrades.running == 0 && !s.encloses(g)
}

// encloses reports whether an unfinished acquire is nested in g. mu must be held.
func (s *Session) encloses(g *Grant) bool {
	if !g.release.enclosed {
		return false
	}
	for _, a := range s.acquires {
		if slices.ContainsFunc(a.within, func(l link) bool { return l.grant == g }) {
			return true
		}
	}
	return false
}

// A pendingRelease is a release whose caller has not waited for the response.
type pendingRelease struct {
	grant    *Grant
	cmd      api.Command
	sent     time.Duration
	first    chan attempt // has the outcome of an async.Backend's attempt; nil without one
	withdraw func()       // ends that attempt; guarded by Session.mu
}

// An attempt is the outcome of sending a command once.
type attempt struct {
	result api.Result
	err    error
}

// leavePending sends g's release c without waiting for the response. mu must be held, and the
// session must not have ended.
//
// An acquire that overtakes the release must queue, which costs more. An async.Backend gets the
// release immediately. For any other, the caller gives it a head start by waiting for started.
func (s *Session) leavePending(g *Grant, c *api.Command, sent time.Duration) (started <-chan struct{}) {
	p := &pendingRelease{grant: g, cmd: *c, sent: sent}
	g.release.background.Store(true)
	s.pendingReleases = append(s.pendingReleases, g)
	if s.client.async == nil {
		running := make(chan struct{})
		s.spawn(func() {
			close(running)
			p.confirm()
		})
		return running
	}
	p.first = make(chan attempt, 1)
	s.spawn(p.confirm)
	var err error
	p.withdraw, err = s.client.async.Start(p.cmd, func(_ api.Key, r api.Result, err error) { p.first <- attempt{r, err} })
	if err != nil {
		p.first <- attempt{err: err}
	}
	return nil
}

// confirm waits for the result of the release.
func (p *pendingRelease) confirm() {
	r, over := p.complete()
	p.grant.released(&r, over)
}

// complete is Session.complete, after the first attempt if there is one.
func (p *pendingRelease) complete() (api.Result, error) {
	s := p.grant.session
	if p.first != nil {
		select {
		case first := <-p.first:
			if first.err == nil {
				s.finishCommand(&p.cmd, p.sent, &first.result)
				return first.result, nil
			}
		case <-s.ctx.Done():
			s.mu.Lock()
			defer s.unlock()
			if p.withdraw != nil {
				p.withdraw()
			}
			return api.Result{}, s.over
		}
	}
	return s.complete(&p.cmd, p.sent)
}

// awaitReleases waits for the releases that are pending now and have a lock that matches. Later
// ones do not count, or workers in a loop would starve a listing. It fails only if ctx ends.
func (c *Client) awaitReleases(ctx context.Context, matches func(*api.LockSpec) bool) error {
	//fault:pending-release-visible true
	if !c.config.BackgroundRelease && !c.hasOverdue.Load() {
		return nil
	}
	c.mu.Lock()
	s := c.current // an earlier session's releases have ended with it
	c.mu.Unlock()
	if s == nil {
		return nil
	}
	for _, done := range s.pendingOn(matches) {
		select {
		case <-done:
		case <-ctx.Done():
			return unsentError(ctx, ctx.Err())
		}
	}
	return nil
}

// pendingOn returns a channel for each matching pending release, which is closed at its end.
func (s *Session) pendingOn(matches func(*api.LockSpec) bool) (all []<-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.pendingReleases {
		found := matches(&g.spec)
		for i := range g.rest {
			found = found || matches(&g.rest[i].LockSpec)
		}
		if found {
			all = append(all, g.release.await())
		}
	}
	return all
}

// awaitAllReleases waits for the pending releases, but like Do for at most a TTL. The error is the
// cause of ctx.
func (c *Client) awaitAllReleases(ctx context.Context) error {
	if !c.config.BackgroundRelease {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, c.config.TTL)
	defer cancel()
	if c.awaitReleases(limited, func(*api.LockSpec) bool { return true }) != nil {
		return context.Cause(ctx)
	}
	return nil
}

// isAffectedBy reports whether the outcome of an acquire could show that a released lock is still
// held. A plain waiting acquire of the same lock only queues behind it.
func (q *Request) isAffectedBy(released *api.LockSpec, wait bool) bool {
	plain := wait && q.Owner == "" && q.HoldKey == "" && q.MaxWaiters == 0 && q.Need == 0 && q.Job == nil
	affected := func(w api.LockSpec) bool {
		//fault:every-acquire-overtakes-release true
		if plain && w.Kind == released.Kind && w.Limit == released.Limit {
			return false
		}
		return w.Name == released.Name
	}
	if q.Specs == nil {
		return affected(q.Spec)
	}
	return slices.ContainsFunc(q.Specs, affected)
}

// shows reports whether a query's result can include a lock.
func shows(q *backend.Query, name string) bool {
	if q.Name != "" {
		return q.Name == name
	}
	return strings.HasPrefix(name, q.Prefix)
}

// orphanReleasesMax limits how many orphan releases a session has in flight.
const orphanReleasesMax = 32

// An orphanRelease ends a grant that the session holds but the application does not.
type orphanRelease struct {
	grant     api.GrantID
	expired   *Grant          // if the application has released it after its loss
	used      bool            // the application held it, so its MinHold applies
	job       *api.JobReport  // the result of its run, if any
	withdraws *pendingAcquire // the acquire that it withdraws, if any
}

// command returns the release, with the beneficiary and credentials of the original acquire.
func (d *orphanRelease) command() api.Command {
	c := api.Command{Op: api.OpRelease, Grant: d.grant, Void: !d.used, Job: d.job}
	if d.withdraws != nil && d.withdraws.cmd.Behalf != api.BehalfSelf {
		of := &d.withdraws.cmd
		c.Behalf = of.Behalf
		c.For = of.For
		c.Secret = of.Secret
		c.Proof = of.Proof
		c.Identity, c.Specs = of.Identity, of.Specs[:1]
	}
	return c
}

func (s *Session) runOrphanReleases() {
	s.mu.Lock()
	for len(s.releases) > 0 {
		d := s.releases[0]
		s.releases = s.releases[1:]
		s.unlock()
		c := d.command()
		r, over := s.complete(&c, 0)
		if d.expired != nil {
			d.expired.released(&r, over)
		}
		s.mu.Lock()
		if d.withdraws != nil {
			d.withdraws.withdrawalDone()
		}
		if d.expired != nil {
			s.expired--
			if s.expired == 0 {
				s.issueWaiting()
			}
		}
	}
	s.releasers--
	s.unlock()
}

// releaseLater releases a grant in the background, retrying until it succeeds. mu must be held.
func (s *Session) releaseLater(d orphanRelease) {
	if s.over != nil {
		return
	}
	if d.expired != nil {
		s.expired++
	}
	s.releases = append(s.releases, d)
	if s.releasers < orphanReleasesMax {
		s.releasers++
		s.spawn(s.runOrphanReleases)
	}
}
