package session

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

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
	case g.release.isVoid: // a close that overtook it would leave a min hold
		return false
	}
	// Deadlock detection would count the hold against its owner's acquires, and those nested in it.
	return strings.HasPrefix(g.owner, admin.OwnerPrefix) && g.upgrades.running == 0 && !s.encloses(g)
}

// encloses reports whether an unfinished acquire is nested in g. mu must be held.
func (s *Session) encloses(g *Grant) bool {
	if !g.release.isEnclosing {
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
