package remote

import (
	"errors"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

var errOtherCluster = errors.New("the node is not in the client's cluster")

// A connector keeps a Backend connected, by the rules in test/conformance/PROTOCOL.md#dial.
// One goroutine runs it.
//
// It dials for three reasons: to search for a node that can serve the client, to move to the
// leader, and to learn an endpoint's cluster. Whatever the reason, a new link replaces the current
// one if it ranks higher, and is closed otherwise. The Backend then reattaches the sessions in use
// and resends every pending command unchanged, which is always safe.
//
// If the node is overloaded, the Backend keeps the link and returns the error; lockapi.Client
// retries after the delay that the node asked for.
type connector struct {
	b      *Backend
	dialer *dialer
	search search
	// timeouts counts the consecutive links that were replaced because their node did not respond.
	timeouts int
	slowness slowness

	link           *link // nil while there is none; the fields below describe it
	rank           rank
	health         linkHealth
	unhealthySince *checkpoint    // nil while it is healthy
	learned        *lockdv1.Hello // the last one passed to the address book
	move           move
	memberships    memberships // since it ended or went silent
}

// run keeps the backend connected until it is closed.
func (b *Backend) run() {
	c := &connector{b: b, dialer: newDialer(b)}
	first := c.firstLink()
	if first == nil {
		return
	}
	c.use(first)
	defer c.closeLink()
	check, poll, pollPause := time.NewTimer(wait.Tick(checkInterval)), time.NewTimer(pollMin), pollMin
	for b.ctx.Err() == nil {
		c.updateRank()
		var nextDial <-chan time.Time
		if !c.rank.canServe() {
			nextDial = c.continueSearch()
		} else if c.isServed() {
			c.endSearch()
			c.moveToLeader()
		}
		var changed <-chan struct{}
		if c.link != nil {
			changed = c.link.changed
		}
		select {
		case <-b.ctx.Done():
		case <-nextDial:
		case <-changed:
		case <-b.resolved:
			_ = b.checkClusters() // another cluster's address might be gone
		case result := <-c.dialer.results:
			c.handle(result)
		case <-check.C:
			check.Reset(wait.Tick(checkInterval))
			c.check()
		case <-poll.C:
			pollPause = min(2*pollPause, pollMax)
			poll.Reset(pollPause)
			c.poll(b.book.endpointsToPoll())
		}
	}
}

// check runs the link's periodic check.
func (c *connector) check() {
	l := c.link
	if l == nil {
		return
	}
	wasSilent := c.health.silent >= silentChecks
	c.health.slowBackoff = c.slowBackoff()
	c.b.check(l, &c.health)
	if wasSilent && c.health.silent == 0 {
		c.slowness.record()
	}
	if !c.rank.canServe() {
		return
	}
	if l.responded.Load() {
		c.timeouts = c.health.backoffAfterResponse()
	}
	if c.health.silent == 0 && time.Since(l.established) > stableAfter {
		c.b.book.stopAvoiding(l.address)
	}
}

// updateRank updates the link's rank, and drops the link if it has ended.
func (c *connector) updateRank() {
	l := c.link
	if l == nil {
		return
	}
	h := l.hello.Load()
	// A node without a cluster can join another than the client's.
	if l.ctx.Err() != nil || h != c.learned && !c.b.book.learn(l.address, h) {
		if c.unhealthySince == nil {
			c.recordFailure()
		}
		c.closeLink()
		return
	}
	electionEnded := isLeaderless(c.learned) && !isLeaderless(h)
	if electionEnded || c.unhealthySince != nil && c.b.hasCaughtUp(l, *c.unhealthySince) {
		c.b.clearStuck(l)
	}
	c.learned = h
	if reason := l.unhealthyReason(&c.health, c.timeouts); reason != "" {
		c.markUnhealthy(reason)
	} else if now := c.rankOf(l); now != c.rank || c.unhealthySince != nil {
		c.setRank(now)
	}
}

// markUnhealthy gives the link the lowest rank. It stays in use until there is a better one.
func (c *connector) markUnhealthy(reason string) {
	if c.unhealthySince != nil {
		return
	}
	c.rank, c.unhealthySince = rankUnusable, new(c.b.checkpoint(c.link))
	c.recordFailure()
	c.beginSearch(reason)
}

// setRank sets the rank of a healthy link.
func (c *connector) setRank(r rank) {
	c.rank, c.unhealthySince = r, nil
	switch {
	case r == rankLeaderless:
		c.awaitElection(electionWait << c.slowBackoff())
		c.beginSearch("the node has no leader")
	case !r.canServe():
		c.search.electionUntil, c.search.pausedUntil = time.Time{}, time.Time{}
		c.beginSearch("the node is shutting down, or has stalled")
	}
}

// recordFailure records that the link has failed. A search dials its address last, and a move to
// the leader waits before it returns there.
func (c *connector) recordFailure() {
	l := c.link
	c.b.book.avoid(l.address, time.Now())
	t := c.dialer.target(l.endpoint, l.address)
	t.failed = true
	if c.health.silent > 0 && l.ctx.Err() == nil {
		t.timeout = max(silentAddressTimeout, 2*l.handshakeTook)
	}
	if !l.responded.Load() {
		t.pause(nil)
	}
}

// isServed reports whether the link has responded, or has nothing to respond to.
func (c *connector) isServed() bool {
	if c.link.responded.Load() {
		return true
	}
	waiting, _ := c.b.waiting(c.link)
	return !waiting
}

// handle processes the result of a dial.
func (c *connector) handle(result dialResult) {
	t := result.target
	l := c.admit(result)
	c.followFleet(result)
	_ = c.b.checkClusters() // existing sessions continue in their cluster
	c.updateRank()
	if l != nil {
		c.offer(t, l)
	}
	c.noteMove(t)
	if errors.Is(result.err, syscall.EMFILE) || errors.Is(result.err, syscall.ENFILE) {
		c.freeDescriptors(t)
	}
}

// freeDescriptors closes the connections that seem hung, because a dial of t has run out of file
// descriptors.
func (c *connector) freeDescriptors(t *target) {
	freed := c.dialer.expire(onlyAddressTimeout)
	if c.link != nil && (c.link.silent.Load() || c.link.isFaulty()) {
		c.link.close()
		freed = true
	}
	if freed {
		c.dialer.forget(t) // so that it is dialed next
	}
}

// admit records the result of a dial. It returns the link, unless the dial has failed or the node
// is not in the client's cluster.
func (c *connector) admit(result dialResult) *link {
	t, l, book := result.target, result.link, c.b.book
	if !c.dialer.finish(result) {
		return nil
	}
	t.err = result.err
	if l != nil {
		switch h := l.hello.Load(); {
		case h.GetNode() != "" && clusterOf(h) == "" && book.hasCluster():
			// It might form another cluster and execute our commands there.
		case book.learnCluster(l.endpoint, l.address, h):
			l.addressFailed = t.failed
			return l
		case membershipOf(h).replaces(book.own()): // the outage's log reports it
		default:
			c.b.log.Error("remote: a node of another cluster", "address", l.address, "cluster", h.GetClusterId())
		}
		l.close()
		t.err = errOtherCluster
	}
	c.b.log.Debug("remote: cannot connect", "endpoint", t.endpoint, "address", t.address, "error", t.err)
	t.pause(t.err)
	c.b.lookUp(t.endpoint)
	return nil
}

// offer uses the link from t if it is the only one or the better one, and closes it otherwise.
func (c *connector) offer(t *target, l *link) {
	offered := c.rankOf(l)
	if c.link == nil || offered > c.rank {
		c.use(l)
		if offered == rankLeaderless {
			c.awaitElection(max(searchPauseMin, l.handshakeTook))
		}
	} else {
		l.close()
	}
	if !offered.canServe() {
		c.search.pause(t, l.handshakeTook)
	}
}

// use replaces the current link with l.
func (c *connector) use(l *link) {
	if c.unhealthySince != nil && (c.health.silent > 0 || c.health.waited > 0) {
		c.timeouts++
	}
	if l.handshakeTook >= slowHandshake {
		c.slowness.record()
	}
	h := l.hello.Load()
	c.b.log.Info("remote: connected", "address", l.address, "node", h.GetNode(), "leader", h.GetLeader())
	c.b.useLink(l)
	c.closeLink()
	c.link, c.rank = l, c.rankOf(l)
}

// closeLink closes the current link, if there is one, and forgets what is known about it.
func (c *connector) closeLink() {
	if c.link != nil {
		c.link.close()
	}
	*c = connector{b: c.b, dialer: c.dialer, search: c.search, timeouts: c.timeouts, slowness: c.slowness}
}

// poll dials all addresses of these endpoints, to learn their cluster.
func (c *connector) poll(endpoints []string) {
	c.b.lookUp(endpoints...)
	for _, t := range c.dialer.targetsOf(endpoints) {
		c.dialer.start(t, untilDone)
	}
}
