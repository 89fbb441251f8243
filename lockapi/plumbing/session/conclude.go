package session

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A function commits a deposit under a valid lease, and then the cluster goes down. If its caller
// got an error, it would make the deposit again. So the result rests on the lease (R6). The release
// can only add what the lease does not cover: a revocation, or a key that a store has lost.
//
// Waiting for that response uses up the lease, which other work might still need. So each wait
// takes only a share of what is left (R7).

const (
	// leaseShare: the end of a function waits for 1/leaseShare of what is left of the session's
	// lease. The rest is for enclosing work that the context does not show.
	leaseShare = 2
	// blockShare: inside another function, it waits for 1/blockShare of the time that the enclosing
	// grant has left.
	blockShare = 10
	// plainShare is the same for a plain release or a job's. Giving up makes those report an
	// unknown outcome, so they outlast an election.
	plainShare = 2
)

// errEndedAfterWork accompanies ErrLost if the grant was valid until its function returned, and
// nothing shows that it was revoked.
var errEndedAfterWork = errors.New("the grant ended after its function had returned")

// Conclude is Finish for a grant whose function has returned. The error is nil unless the grant
// was not valid throughout, or the service has responded in time that it was revoked. It logs a
// job's result that is not confirmed, and a revocation that is reported later.
func (g *Grant) Conclude(ctx context.Context, end api.RunEnd) error {
	// Without a limit, an outage would block the caller, or its panic, indefinitely.
	limit := g.endWork()
	if g.run != nil { // a program often exits next, and its slot would then run again
		limit = g.TTL()
	}
	ctx, cancel := withPatience(ctx, limit)
	defer cancel()
	if g.run == nil {
		var stop context.CancelFunc
		ctx, stop = g.spareEnclosing(ctx, blockShare)
		defer stop()
	}
	err := g.Finish(ctx, end)
	isUnconfirmed, hasEndedSince := errors.Is(err, backend.ErrUnknown), errors.Is(err, errEndedAfterWork)
	switch {
	//fault:do-fails-for-outage true
	case !hasEndedSince && (!isUnconfirmed || errors.Is(err, backend.ErrLost)):
		return err
	case !isUnconfirmed:
	case g.run == nil:
		g.leaveOverdue()
	default:
		//fault:unconfirmed-job-is-silent skip
		g.session.client.backgroundLog.Warn("lockd: a job might run again, because its result is not confirmed",
			"job", g.run.name, "cause", g.Explain(err))
	}
	return nil
}

// endWork records that the grant's function has returned, and returns how long to wait for the
// release.
func (g *Grant) endWork() time.Duration {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	now := s.now()
	s.expire(now)
	if g.state.isLive() {
		g.release.validUntil = s.validUntil(g)
	}
	return min(s.lease.Deadline()-now, s.ttl) / leaseShare
}

// endedAfterWork reports whether the failure of a release, with the response r or the session's
// end over, says nothing about the function that has returned. mu must be held.
func (g *Grant) endedAfterWork(r *api.Result, over error) bool {
	switch {
	case g.release.validUntil == 0, g.session.lostEarly[g.id].isForced:
		return false
	case errors.Is(over, backend.ErrClosed), errors.Is(over, errClusterEnded):
		return true
	}
	canExpire := over != nil || EndsSession(r.Status) || g.until != 0
	//fault:do-hides-revocation canExpire && g.session.now() >= g.release.validUntil -> canExpire || true
	return canExpire && g.session.now() >= g.release.validUntil
}

// leaveOverdue makes a release that has no response a pending one, so that the client's later
// calls do not find the lock held.
func (g *Grant) leaveOverdue() {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	if g.state != stateReleased && len(s.pendingReleases) < pendingReleasesMax {
		s.keepAheadOfClose(g)
	}
}

// keepAheadOfClose makes a release that is not over a pending one. mu must be held.
func (s *Session) keepAheadOfClose(g *Grant) {
	s.client.hasOverdue.Store(true)
	if !slices.Contains(s.pendingReleases, g) {
		s.pendingReleases = append(s.pendingReleases, g)
	}
}

// awaitOverdue keeps a close from overtaking the overdue releases, which would hide a revocation,
// or leave a detached hold.
func (s *Session) awaitOverdue(ctx context.Context) {
	if !s.client.hasOverdue.Load() {
		return
	}
	for _, done := range s.pendingOn(func(*api.LockSpec) bool { return true }) {
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
}

// patienceKey is the context key of the time at which a release stops waiting for its response.
type patienceKey struct{}

// withPatience returns a context that ends after limit. Unlike with any other deadline, a release
// then returns immediately.
func withPatience(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	end := time.Now().Add(limit)
	if earlier, has := ctx.Value(patienceKey{}).(time.Time); has && earlier.Before(end) {
		end = earlier
	}
	return context.WithDeadline(context.WithValue(ctx, patienceKey{}, end), end)
}

// afterEnd returns how long a release still waits once ctx has ended.
func afterEnd(ctx context.Context) time.Duration {
	if end, has := ctx.Value(patienceKey{}).(time.Time); has {
		return min(withdrawTimeout, time.Until(end))
	}
	return withdrawTimeout
}

// spareEnclosing limits the wait for g's release to 1/share of the time that the functions around
// it have left.
func (g *Grant) spareEnclosing(ctx context.Context, share time.Duration) (context.Context, context.CancelFunc) {
	var left time.Duration
	for _, links := range [...]chain{g.within, chainOf(ctx)} {
		for _, l := range links {
			if l.grant == g || l.isClosed() || l.grant.functions.Load() == 0 {
				continue
			}
			if own := l.grant.timeLeft(); own > 0 && (left == 0 || own < left) {
				left = own
			}
		}
	}
	//fault:inner-release-spends-outer-lease true
	if left == 0 {
		return ctx, func() {}
	}
	return withPatience(ctx, left/share)
}

// timeLeft returns for how long the grant is certainly valid, or 0.
func (g *Grant) timeLeft() time.Duration {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	if !g.state.isLive() {
		return 0
	}
	return max(s.validUntil(g)-s.now(), 0)
}
