package remote

import (
	"errors"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

var errOtherCluster = errors.New("the node is not in the client's cluster")

// A connector keeps a Backend connected, by the rules in docs/reference/client-protocol.md#dial.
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
	// giveUps counts the consecutive links that were replaced because their node did not respond.
	giveUps  int
	slowness slowness

	link    *link // nil while there is none; the fields below describe it
	rank    rank
	health  linkHealth
	doubt   doubt          // since it became overdue
	learned *lockdv1.Hello // the last one passed to the address book
	move    move
	found   findings // since it ended or went silent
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
		c.assess()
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
	c.health.doublings = c.slowDoublings()
	c.b.check(l, &c.health)
	if wasSilent && c.health.silent == 0 {
		c.slowness.record()
	}
	if !c.rank.canServe() {
		return
	}
	if l.responded.Load() {
		c.giveUps = c.health.giveUps()
	}
	if c.health.silent == 0 && time.Since(l.established) > stableAfter {
		c.b.book.stopAvoiding(l.address)
	}
}

// assess updates the link's rank, and drops the link if it has ended.
func (c *connector) assess() {
	l, before := c.link, c.rank
	if l == nil {
		return
	}
	h := l.hello.Load()
	// A node without a cluster can join another than the client's.
	if l.ctx.Err() != nil || h != c.learned && !c.b.book.learn(l.address, h) {
		if before != rankOverdue {
			c.blame(l)
		}
		c.closeLink()
		return
	}
	if isLeaderless(c.learned) && !isLeaderless(h) || before == rankOverdue && c.b.hasCaughtUp(l, c.doubt) {
		c.b.acquit(l)
	}
	c.learned = h
	reason := l.overdueReason(&c.health, c.giveUps)
	c.rank = c.rankOf(l)
	if reason != "" {
		c.rank = rankOverdue
	}
	if c.rank != before {
		c.rankChanged(before, reason)
	}
}

// rankChanged reacts to a new rank of the link. reason says why it is overdue, if it is.
func (c *connector) rankChanged(before rank, reason string) {
	l := c.link
	switch c.rank {
	case rankOverdue:
		c.doubt = c.b.doubt(l)
		if !l.outdated.Load() { // which is not the node's fault
			c.blame(l)
		}
	case rankLeaderless:
		reason = "the node has no leader"
		c.awaitElection(electionWait << c.slowDoublings())
	case rankStopping, rankDraining:
		reason = "the node is shutting down, or its disk has stalled"
		c.search.electionUntil, c.search.pausedUntil = time.Time{}, time.Time{}
	case rankNone, rankSuspect, rankFollower, rankLeader:
		if before == rankOverdue {
			c.b.book.stopAvoiding(l.address)
		}
		return
	}
	l.responded.Store(false)
	c.b.log.Info("remote: looking for another node", "address", l.address, "node", c.learned.GetNode(), "reason", reason)
}

// blame makes l's address a suspect.
func (c *connector) blame(l *link) {
	c.b.book.avoid(l.address, time.Now())
	t := c.dialer.target(l.endpoint, l.address)
	t.suspect = true
	if c.health.silent > 0 && l.ctx.Err() == nil {
		t.timeout = max(silentAddressTimeout, 2*l.handshakeTook)
	}
	if !l.responded.Load() {
		t.pause(backoffMin, backoffMax, nil)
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
	c.assess()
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
	if c.link != nil && (c.link.silent.Load() || c.link.suspect.Load()) {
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
			l.atSuspect = t.suspect || book.avoids(l.address, time.Now())
			return l
		case membershipOf(h).replaces(book.own()): // the outage's log reports it
		default:
			c.b.log.Error("remote: a node of another cluster", "address", l.address, "cluster", h.GetClusterId())
		}
		l.close()
		t.err = errOtherCluster
	}
	c.b.log.Debug("remote: cannot connect", "endpoint", t.endpoint, "address", t.address, "error", t.err)
	if c.isAtUnfitNode() {
		t.pause(searchPauseMin, searchPauseMax, t.err)
	} else {
		t.pause(backoffMin, backoffMax, t.err)
	}
	c.b.lookUp(t.endpoint)
	return nil
}

// offer uses the link from t if it ranks above the current link, and closes it otherwise.
func (c *connector) offer(t *target, l *link) {
	offered := c.rankOf(l)
	if offered > c.rank {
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
	if c.rank == rankOverdue && (c.health.silent > 0 || c.health.waited > 0) {
		c.giveUps++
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
	*c = connector{b: c.b, dialer: c.dialer, search: c.search, giveUps: c.giveUps, slowness: c.slowness}
}

// poll dials all addresses of these endpoints, to learn their cluster.
func (c *connector) poll(endpoints []string) {
	c.b.lookUp(endpoints...)
	for _, t := range c.dialer.targetsOf(endpoints) {
		c.dialer.start(t, untilDone)
	}
}
