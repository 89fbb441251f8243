package session

import (
	"context"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Hold is what the application got from one acquire. For an ordinary grant, its methods are the
// grant's. A cached grant has one hold after another, which their tokens tell apart: an earlier one
// behaves like a released grant, and cannot affect the current one.
type Hold struct {
	grant *Grant
	token api.Token
}

// FirstHold returns the hold of a new grant with this token.
func FirstHold(g *Grant, token api.Token) Hold { return Hold{g, token} }

// Token returns the token of the hold's first lock.
func (h Hold) Token() api.Token { return h.token }

// isCurrentLocked reports whether a cached grant's hold has not been released locally. The slot's
// mutex must be held.
func (h Hold) isCurrentLocked() bool { return h.token == h.grant.token && !h.grant.cached.released }

// ifCurrent reports whether the hold has not been released locally. If so and its grant is cached,
// it also calls f, which can be nil, atomically.
func (h Hold) ifCurrent(f func(*cachedGrant)) bool {
	c := h.grant.cached
	if c == nil {
		return true
	}
	c.slot.mu.Lock()
	defer c.slot.mu.Unlock()
	current := h.isCurrentLocked()
	if current && f != nil {
		f(c)
	}
	return current
}

// pin makes the hold its grant's last, and reports whether it is current.
func (h Hold) pin() bool { return h.ifCurrent((*cachedGrant).pin) }

// reveal is pin, and also waits until the service knows the hold's token. If it fails, the caller
// must not send its command: the service would apply it to a cached grant.
func (h Hold) reveal(ctx context.Context) error {
	switch {
	case !h.pin():
		return backend.ErrNotHeld
	case h.grant.cached != nil && h.grant.awaitKept(ctx) != nil:
		return unsentError(ctx, ctx.Err())
	}
	return nil
}

// Release is Grant.Release, but leaves a cached grant idle if it can.
func (h Hold) Release(ctx context.Context) error {
	if h.grant.cached != nil && h.releaseLocally() {
		return nil
	}
	ctx, cancel := h.outlast(ctx)
	defer cancel()
	return h.grant.Release(ctx)
}

// Discard is Grant.Discard.
func (h Hold) Discard() {
	if h.grant.cached == nil || !h.releaseLocally() {
		h.grant.Discard()
	}
}

// Finish is Grant.Finish.
func (h Hold) Finish(ctx context.Context, end api.RunEnd) error {
	h.grant.finishing.Add(1)
	defer h.grant.finishing.Add(-1)
	if h.grant.run == nil {
		return h.Release(ctx)
	}
	ctx, cancel := h.outlast(ctx)
	defer cancel()
	return h.grant.Finish(ctx, end)
}

// FinishLost is Finish for a lost hold whose result is not worth waiting for. It leaves one under
// which a function runs to that function.
func (h Hold) FinishLost(end api.RunEnd) {
	if h.grant.functions.Load() > 0 {
		return
	}
	if h.grant.run != nil {
		h.grant.endRun(end)
	}
	h.grant.releaseRetained()
}

// TTL returns the TTL of the hold's session.
func (h Hold) TTL() time.Duration { return h.grant.session.ttl }

// Wanted is Grant.Wanted.
func (h Hold) Wanted() <-chan struct{} { return h.grant.Wanted() }

// Extend is Grant.Extend.
func (h Hold) Extend(ctx context.Context, d time.Duration) error {
	if !h.pin() {
		return backend.ErrNotHeld
	}
	return h.seen(h.grant.Extend(ctx, d))
}

// Store is Grant.Store.
func (h Hold) Store(ctx context.Context, value string) error {
	if err := h.reveal(ctx); err != nil {
		return err
	}
	return h.seen(h.grant.Store(ctx, value))
}

// Upgrade is Grant.Upgrade.
func (h Hold) Upgrade(ctx context.Context, wait bool) (*Grant, error) {
	if err := h.reveal(ctx); err != nil {
		return nil, err
	}
	enclosing := chainOf(ctx).open()
	if err := enclosing.loss(); err != nil {
		return nil, h.seen(err)
	}
	ctx, cancel := enclosing.untilLoss(ctx)
	defer cancel(nil)
	next, err := h.grant.Upgrade(ctx, wait)
	if err != nil {
		err = enclosing.explain(ctx, err)
	}
	return next, h.seen(err)
}

// Downgrade is Grant.Downgrade.
func (h Hold) Downgrade(ctx context.Context) (*Grant, error) {
	ctx, cancel := h.outlast(ctx)
	defer cancel()
	err := h.reveal(ctx)
	if err == nil {
		return h.grant.Downgrade(ctx)
	}
	if g := h.grant; h.pin() { // the hold ends even on error
		g.session.mu.Lock()
		if g.cause == nil || g.session.endRetention(g) {
			g.superseded()
			g.session.releaseLater(orphanRelease{grant: g.id, used: true})
		}
		g.session.unlock()
	}
	return nil, err
}

// Chain is Grant.Chain. It is empty for a hold that was released locally.
func (h Hold) Chain() []api.GrantRef {
	if !h.pin() {
		return nil
	}
	return h.grant.Chain()
}

// Held returns the hold's locks with their tokens.
func (h Hold) Held() []api.HeldView {
	return append([]api.HeldView{{LockSpec: h.grant.spec, Token: h.token}}, h.grant.rest...)
}

// TokenOf returns the token for one of the hold's locks, or 0 for any other name.
func (h Hold) TokenOf(name string) api.Token {
	if name == h.grant.spec.Name {
		return h.token
	}
	for _, other := range h.grant.rest {
		if other.Name == name {
			return other.Token
		}
	}
	return 0
}

// Owner returns the explicit owner, if any.
func (h Hold) Owner() string {
	if strings.HasPrefix(h.grant.owner, admin.OwnerPrefix) {
		return ""
	}
	return h.grant.owner
}

// Count returns how many grants the owner had for the first lock when this one was acquired.
func (h Hold) Count() int { return int(h.grant.count) }
