package session

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// conversion returns the acquire that converts g's locks to another mode.
func (g *Grant) conversion(to api.Mode) (*pendingAcquire, error) {
	if c := g.session.client; !c.capabilities.Conversions {
		return nil, c.unsupported("upgrades and downgrades")
	}
	if g.ticket != nil {
		return nil, fmt.Errorf("%w: a resumed grant cannot be converted: release it first", backend.ErrInvalid)
	}
	a := &pendingAcquire{cmd: api.Command{Op: api.OpAcquire, Owner: g.owner, Converts: g.id}, within: g.within}
	for _, held := range g.specs() {
		if held.Kind != api.KindLock {
			return nil, fmt.Errorf("%w: %q has permits, which are neither shared nor exclusive", backend.ErrInvalid, held.Name)
		}
		held.Mode = to
		a.cmd.Specs = append(a.cmd.Specs, held)
	}
	return a, nil
}

// Upgrade converts g to an exclusive grant. On error g is unaffected, unless it was lost.
func (g *Grant) Upgrade(ctx context.Context, wait bool) (*Grant, error) {
	enclosing := chainOf(ctx).open()
	if err := enclosing.loss(); err != nil {
		return nil, err
	}
	ctx, cancel := enclosing.untilLoss(ctx)
	defer cancel(nil)
	next, err := g.upgrade(ctx, wait)
	if err != nil {
		err = enclosing.explain(ctx, err)
	}
	return next, err
}

func (g *Grant) upgrade(ctx context.Context, wait bool) (*Grant, error) {
	a, err := g.conversion(api.Exclusive)
	if err == nil {
		err = g.awaitDecided(ctx)
	}
	if err == nil {
		q := Request{Specs: a.cmd.Specs}
		err = g.session.client.awaitReleases(ctx, func(w *api.LockSpec) bool { return q.isAffectedBy(w, false) })
	}
	if err == nil {
		err = g.endedError()
	}
	if err != nil {
		return nil, err
	}
	a.cmd.Wait = waitLimit(ctx, wait)
	a.nest(ctx, g.session.client, true)
	a.within = g.within
	s := g.session
	s.mu.Lock()
	g.upgrades.running++
	s.unlock()
	next, err := s.send(ctx, a)
	s.mu.Lock()
	defer s.unlock()
	g.upgraded()
	switch {
	case err == nil:
		g.superseded()
	case errors.Is(err, backend.ErrNotHeld):
		s.endGrant(g, errGone)
		if !errors.Is(g.cause, context.Canceled) { // unless it was released meanwhile
			err = g.cause
		}
	case a.undone != nil:
		g.upgradeAbandoned(a.undone)
	case errors.Is(err, backend.ErrLost): // lost after it was granted
		s.endGrant(g, err)
	case a.withdrawn != nil:
		g.upgradeAbandoned(a.withdrawn)
	}
	return next, err
}

// An upgradeState tracks when the service might not know a grant because an upgrade has replaced
// it. Session.mu guards it.
type upgradeState struct {
	running   int             // upgrades in flight or not yet withdrawn
	known     api.Seq         // responses to earlier commands do not show whether the grant exists
	undecided <-chan struct{} // closed when the last abandoned upgrade is withdrawn, then nil
	abandoned bool            // an upgrade has been abandoned at some time
}

// isInDoubt reports whether an upgrade might have replaced the grant.
func (u *upgradeState) isInDoubt() bool { return u.running > 0 || u.abandoned }

// upgraded records that an upgrade of g has finished. mu must be held.
func (g *Grant) upgraded() {
	g.upgrades.running--
	g.upgrades.known = g.session.window.next
}

// provesLoss reports whether a response shows that the service no longer has g. mu must be held.
func (g *Grant) provesLoss(c *api.Command, r api.Result) bool {
	return r.Status == api.StatusNotHeld && g.upgrades.running == 0 && c.Seq >= g.upgrades.known &&
		g.session.detachOf(g) == nil
}

// upgradeAbandoned handles an upgrade of g whose caller gave up. It might have been granted, in
// which case the service does not know g until it is withdrawn. A release in the meantime has no
// effect and must be repeated. And if an operator has ended the upgrade, only the service knows
// that g has ended too. mu must be held.
func (g *Grant) upgradeAbandoned(withdrawn <-chan struct{}) {
	s := g.session
	g.upgrades.undecided, g.upgrades.abandoned = withdrawn, true
	g.upgrades.running++
	s.spawn(func() {
		select {
		case <-withdrawn:
		case <-s.ctx.Done():
			return
		}
		s.mu.Lock()
		g.upgraded()
		if g.upgrades.undecided == withdrawn {
			g.upgrades.undecided = nil
		}
		ended := !g.state.isLive()
		//fault:withdrawn-upgrade-releases-under-work !g.state.isRetained() -> true
		if ended && g.release.mode() != releaseDeferred && !g.state.isRetained() {
			s.releaseLater(orphanRelease{grant: g.id, used: true})
		}
		g.acceptRecalls() // a recall might have named the upgrade
		s.unlock()
		if !ended {
			c := api.Command{Op: api.OpExtend, Grant: g.id, MaxHold: 1} // only probes whether the grant exists
			if r, err := s.complete(&c, 0); err == nil {
				_ = g.extended(&c, 0, r)
			}
		}
	})
}

// awaitDecided waits until any abandoned upgrade of g is withdrawn, so that the service knows g.
func (g *Grant) awaitDecided(ctx context.Context) error {
	g.session.mu.Lock()
	undecided := g.upgrades.undecided
	g.session.unlock()
	if undecided == nil {
		return nil
	}
	select {
	case <-undecided:
		return nil
	case <-g.session.ctx.Done():
		return g.session.cause()
	case <-ctx.Done():
		return unsentError(ctx, ctx.Err())
	}
}

// Downgrade converts g to a shared grant. Unless the conversion is invalid, g ends even on error.
func (g *Grant) Downgrade(ctx context.Context) (*Grant, error) {
	a, err := g.conversion(api.Shared)
	if err != nil {
		return nil, err
	}
	ctx, cancel := g.outlast(ctx)
	defer cancel()
	s := g.session
	_ = g.awaitDecided(ctx) // if ctx ends, so does g
	s.mu.Lock()
	s.expire(s.now())
	if cause := g.cause; cause != nil {
		s.unlock()
		g.releaseRetained()
		return nil, useError(cause)
	}
	g.superseded()
	s.unlock()
	next, err := s.send(ctx, a)
	if err == nil {
		return next, nil
	}
	s.mu.Lock()
	s.releaseLater(orphanRelease{grant: g.id, used: true}) // in case it was not converted
	s.unlock()
	return nil, err
}

// superseded ends a grant that a conversion replaces. mu must be held.
func (g *Grant) superseded() {
	g.session.endRetention(g)
	g.stopEnclosing()
	if g.state.isLive() {
		g.session.replace(g, context.Canceled)
	}
}
