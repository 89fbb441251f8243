package session

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// conversion is the command that holds the names in another mode.
func (g *Grant) conversion(to fsm.Mode) (*acquiring, error) {
	if c := g.session.client; !c.capabilities.Conversions {
		return nil, c.unsupported("upgrades and downgrades")
	}
	a := &acquiring{cmd: fsm.Command{Op: fsm.OpAcquire, Owner: g.owner, Converts: g.id}, within: g.within}
	for _, held := range g.Held() {
		if held.Kind != fsm.KindLock {
			return nil, fmt.Errorf("%w: %q has permits, which are neither shared nor exclusive", backend.ErrInvalid, held.Name)
		}
		held.Mode = to
		a.cmd.Specs = append(a.cmd.Specs, held.LockSpec)
	}
	return a, nil
}

// Upgrade converts g to an exclusive grant. On error g is unaffected, unless it was lost.
func (g *Grant) Upgrade(ctx context.Context, wait bool) (*Grant, error) {
	a, err := g.conversion(fsm.Exclusive)
	if err == nil {
		err = g.decided(ctx)
	}
	if err == nil {
		err = g.gone()
	}
	if err != nil {
		return nil, err
	}
	a.cmd.Wait = waitOf(ctx, wait)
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
		s.finish(g, fmt.Errorf("%w: the service no longer has the grant", backend.ErrLost))
		if !errors.Is(g.cause, context.Canceled) { // unless it was released meanwhile
			err = g.cause
		}
	case errors.Is(err, backend.ErrLost): // after it was granted
		s.finish(g, err)
	case a.withdrawn != nil:
		g.doubt(a)
	}
	return next, err
}

// An upgradeState tells when the service may not know a grant, because an upgrade has taken its place. session.mu guards it.
type upgradeState struct {
	running   int             // upgrades that are under way, or not withdrawn yet
	known     fsm.Seq         // the answers to earlier commands do not tell whether the service has the grant
	undecided <-chan struct{} // closed when the last upgrade that was given up is withdrawn; nil after that
}

// upgraded is called when an upgrade of g is over. mu is held.
func (g *Grant) upgraded() {
	g.upgrades.running--
	g.upgrades.known = g.session.window.next
}

// misses tells whether an answer shows that the service has lost g. mu is held.
func (g *Grant) misses(c *fsm.Command, r fsm.Result) bool {
	return r.Status == fsm.StatusNotHeld && g.upgrades.running == 0 && c.Seq >= g.upgrades.known
}

// doubt is called when an upgrade of g was given up. It may have been granted, and until it is withdrawn, the service does not know g. A release meanwhile had no
// effect then, and comes again. And if an operator has ended the upgrade, only the service knows that g has ended, too. mu is held.
func (g *Grant) doubt(upgrade *acquiring) {
	s := g.session
	withdrawn := upgrade.withdrawn
	g.upgrades.undecided = withdrawn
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
		ended := g.cause != nil
		if ended && !g.release.waits {
			s.drop(drop{grant: g.id, had: true})
		}
		s.unlock()
		if !ended {
			c := fsm.Command{Op: fsm.OpExtend, Grant: g.id, MaxHold: 1} // which only asks whether it is there
			if r, err := s.complete(&c, 0); err == nil {
				_ = g.extended(&c, 0, r)
			}
		}
	})
}

// decided waits until the service knows g, if an upgrade of it is in doubt.
func (g *Grant) decided(ctx context.Context) error {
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
	a, err := g.conversion(fsm.Shared)
	if err != nil {
		return nil, err
	}
	s := g.session
	_ = g.decided(ctx) // if ctx ends, so does g
	s.mu.Lock()
	s.lapse(s.now())
	if cause := g.cause; cause != nil {
		s.unlock()
		return nil, g.gone()
	}
	g.superseded()
	s.unlock()
	next, err := s.send(ctx, a)
	if err == nil {
		return next, nil
	}
	s.mu.Lock()
	s.drop(drop{grant: g.id, had: true}) // if it was not converted
	s.unlock()
	return nil, err
}

// superseded ends a grant whose place another one takes. mu is held.
func (g *Grant) superseded() {
	if g.cause == nil {
		g.release.begun, g.release.over = true, true
		g.session.finish(g, context.Canceled)
	}
}
