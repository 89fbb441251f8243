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
	// While nodeIsNotReady, these delay all dials, and those to an address that has been dialed.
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

// beginSearch is called when the link stops serving. Only a later response ends the search.
func (c *connector) beginSearch(reason string) {
	l := c.link
	l.responded.Store(false)
	c.b.log.Info("remote: looking for another node", "address", l.address, "node", c.learned.GetNode(), "reason", reason)
}

// awaitElection delays all dials for up to d. A partitioned node has already used part of the lease
// to notice that it has no leader.
func (c *connector) awaitElection(d time.Duration) {
	c.search.electionUntil = time.Now().Add(min(d, max(electionWait, c.b.leaseLimit()/2)))
}

// nodeIsNotReady reports whether the client's node is alive, but leaderless or draining. That can
// last for long, and the node reports when it ends, so the client dials less often.
func (c *connector) nodeIsNotReady() bool {
	if c.link == nil || c.unhealthySince != nil && c.link.silent.Load() {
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
			cmp.Compare(c.dialOrder(x), c.dialOrder(y)),
			cmp.Compare(x.tiebreak, y.tiebreak),
		)
	})
	delay := max(pauseLeft(next), c.dialer.staggerDelay(next, now))
	if c.nodeIsNotReady() {
		if !c.link.isFaulty() { // a short lease cannot wait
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

// dialOrder orders the addresses: members among the endpoints, other endpoints, learned addresses,
// and last the failed ones and the link's own.
func (c *connector) dialOrder(t *target) int {
	switch {
	case t.failed, c.link != nil && t.address == c.link.address:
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
