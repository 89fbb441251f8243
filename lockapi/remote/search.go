package remote

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A search lasts from when the client has no link that can serve it until a node has responded.
type search struct {
	lookedUp time.Time
	pauses   int
	// While isAtUnfitNode, these delay all dials, and those to an address that has been dialed.
	electionUntil, pausedUntil time.Time
}

// pause delays repeated dials after a handshake at t, whose node cannot serve. The nodes might need
// their CPU for an election. First dials do not wait, because a name can list many spares.
func (s *search) pause(t *target, handshakeTook time.Duration) {
	s.pausedUntil = time.Now().Add(max(wait.Backoff(s.pauses, searchPauseMin, searchPauseMax), 2*handshakeTook))
	if t.dials > 1 {
		s.pauses++
	}
}

// awaitElection delays all dials for up to d. A partitioned node has already used part of the lease
// to notice that it has no leader.
func (c *connector) awaitElection(d time.Duration) {
	c.search.electionUntil = time.Now().Add(min(d, max(electionWait, c.b.leaseLimit()/2)))
}

// isAtUnfitNode reports whether the client's node is alive, but leaderless or draining. That can
// last for long, and the node reports when it ends, so the client dials less often.
func (c *connector) isAtUnfitNode() bool {
	if c.link == nil || c.rank == rankOverdue && c.link.silent.Load() {
		return false
	}
	return !c.rankOf(c.link).canServe()
}

// continueSearch starts a dial if one is due. The channel signals when to call it again.
func (c *connector) continueSearch() <-chan time.Time {
	now := time.Now()
	if now.Sub(c.search.lookedUp) >= connectTimeout { // all known addresses might be obsolete
		c.search.lookedUp = now
		c.b.lookUp(c.b.book.given...)
	}
	targets := c.dialer.targetsOf(c.b.book.given)
	if c.b.options.dialsMembers() {
		targets = c.dialer.targetsOf(c.b.book.endpoints())
	}
	if c.link != nil && !slices.ContainsFunc(targets, (*target).mayRespond) {
		c.b.keep(c.link)
		// A node that is shutting down accepts no new links, and waits for this one to close.
		if c.link.hello.Load().GetDraining() && !slices.ContainsFunc(targets, isOverloaded) {
			c.link.close()
		}
	}
	idle := slices.DeleteFunc(targets, func(t *target) bool { return t.attempt != nil })
	if len(idle) == 0 {
		return nil
	}
	_, handshakes := c.dialer.inProgress()
	pauseLeft := func(t *target) time.Duration {
		if handshakes > 1 && t.err != nil && t.timeout == 0 { // the client is queued at live nodes
			return max(t.pauseLeft(now), searchPauseMax-now.Sub(t.dialedAt))
		}
		return t.pauseLeft(now)
	}
	next := slices.MinFunc(idle, func(x, y *target) int {
		return cmp.Or(
			cmp.Compare(pauseLeft(x), pauseLeft(y)),
			x.dialedAt.Compare(y.dialedAt),
			cmp.Compare(c.handicap(x, now), c.handicap(y, now)),
			cmp.Compare(x.lot, y.lot),
		)
	})
	delay := max(pauseLeft(next), c.dialer.hedgeDelay(next, now))
	if c.isAtUnfitNode() {
		if !c.link.suspect.Load() { // a short lease cannot wait
			delay = max(delay, c.search.electionUntil.Sub(now))
		}
		if next.dials > 0 {
			delay = max(delay, c.search.pausedUntil.Sub(now))
		}
	}
	if delay == 0 {
		c.dialer.start(next, untilServed)
	}
	return time.After(delay)
}

func isOverloaded(t *target) bool { return errors.Is(t.err, backend.ErrOverloaded) }

// handicap orders the addresses: members among the endpoints, other endpoints, learned addresses,
// and suspects.
func (c *connector) handicap(t *target, now time.Time) int {
	switch {
	case t.suspect, c.b.book.avoids(t.address, now), c.link != nil && t.address == c.link.address:
		return 3
	case !slices.Contains(c.b.book.given, t.endpoint):
		return 2
	case !c.b.book.isMember(t.address):
		return 1
	}
	return 0
}

// endSearch cancels the search's dials. The pauses start over only once the link has proved itself,
// or a server that closes every connection would be dialed in a loop.
func (c *connector) endSearch() {
	c.dialer.cancelSearch()
	if c.link.responded.Load() || time.Since(c.link.established) > stableAfter {
		c.search = search{}
		c.dialer.forgetIdle()
	}
}
