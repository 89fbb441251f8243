package remote

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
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
	c.b.book.noteObstacle(l.address, "") // the link's hello stays current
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

// firstLink dials the endpoints until one responds, and all that respond are in one cluster. It
// returns the best link, or nil if the backend is closed.
func (c *connector) firstLink() *link {
	for failures := 0; ; failures++ {
		c.b.lookUp(c.b.book.given...)
		retryAt := time.Now().Add(wait.Backoff(failures, backoffMin, backoffMax))
		best := c.dialAll(retryAt)
		conflict := c.b.checkClusters()
		if best != nil && conflict == nil {
			return best
		}
		if best != nil {
			best.close()
		}
		if conflict != nil {
			c.b.book.forgetClusters(c.b.options.Cluster)
		}
		if !wait.For(c.b.ctx, nil, time.Until(retryAt)) {
			return nil
		}
	}
}

// dialAll dials all endpoints at once, so that each reports its cluster, and returns the best link
// or nil. It waits for a first response until retryAt, and then briefly for the others. Unfinished
// dials continue.
func (c *connector) dialAll(retryAt time.Time) (best *link) {
	var bestTiebreak uint32
	dialed := make(map[*target]bool)
	end, responded := time.After(time.Until(retryAt)), false
	for {
		resolving := c.b.isResolving() // first, because a lookup can end at any time
		for _, t := range c.dialer.targetsOf(c.b.book.given) {
			if !dialed[t] && (!isOverloaded(t) || t.pauseLeft(time.Now()) == 0) {
				dialed[t] = true
				c.dialer.start(t, untilDone)
			}
		}
		if dials, _ := c.dialer.inProgress(); responded && dials == 0 && !resolving {
			return best
		}
		select {
		case <-c.b.ctx.Done():
			return best
		case <-end:
			return best
		case <-c.b.resolved:
		case result := <-c.dialer.results:
			if result.link != nil && !responded {
				end, responded = time.After(cmp.Or(c.b.options.clusterWait, clusterWait)), true
			}
			l := c.admit(result)
			if l != nil && c.outranks(l, best, result.target.tiebreak < bestTiebreak) {
				best, l = l, best
				bestTiebreak = result.target.tiebreak
			}
			if l != nil {
				l.close()
			}
		}
	}
}

// outranks reports whether l is better than other, which can be nil. Ties are broken randomly, or
// all clients would pick the node that responds fastest.
func (c *connector) outranks(l, other *link, winsTie bool) bool {
	if other == nil || c.b.book.isOutside(other.hello.Load()) {
		return true
	}
	return c.rankOf(l) > c.rankOf(other) || c.rankOf(l) == c.rankOf(other) && winsTie
}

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
		c.b.book.forgetObstacles()
	}
}

// A rank says how good a link is. Higher is better.
type rank int

const (
	rankUnusable   rank = iota // missing, unhealthy, or both draining and leaderless
	rankLeaderless             // it might be partitioned
	rankDraining               // it still serves, but is shutting down or has stalled
	rankUnverified             // its address has failed, and a deposed leader still calls itself the leader
	rankFollower
	rankLeader // or a standalone server
)

func (r rank) canServe() bool { return r >= rankUnverified }

// rankOf ranks a link by what its node reports, regardless of its health.
func (c *connector) rankOf(l *link) rank {
	switch h := l.hello.Load(); {
	case h.GetDraining() && isLeaderless(h):
		return rankUnusable
	case isLeaderless(h):
		return rankLeaderless
	case h.GetDraining():
		return rankDraining
	case l.addressFailed && !l.responded.Load():
		return rankUnverified
	case h.GetLeader() != h.GetNode() && !c.b.options.Spread:
		return rankFollower
	}
	return rankLeader
}

// isLeaderless reports whether a hello comes from a cluster's node that knows no leader.
func isLeaderless(h *lockdv1.Hello) bool { return h.GetNode() != "" && h.GetLeader() == "" }

// A move is a client's plan to leave a follower for the leader, which saves a hop per command. All
// clients learn of a new leader at the same time, so only the busy ones move soon.
type move struct {
	leader    string    // the node's ID
	at        time.Time // when to dial it, at the latest
	responses uint64    // the link's count at which to dial it
	target    *target   // while it is being dialed
}

// moveToLeader dials the leader if that is another node, and the time has come.
func (c *connector) moveToLeader() {
	l, m := c.link, &c.move
	h := l.hello.Load()
	if h.GetLeader() == h.GetNode() || c.b.options.Spread || m.target != nil {
		m.leader = ""
		return
	}
	now := time.Now()
	if m.leader != h.GetLeader() || c.slowness.lasts() { // an overloaded leader needs no more clients
		m.leader = h.GetLeader()
		m.at = now.Add(moveAfterMin + rand.N(moveAfterMax-moveAfterMin))
		m.responses = l.responses.Load() + moveAfterResponses
	}
	if now.Before(m.at) && l.responses.Load() < m.responses {
		return
	}
	if address := c.b.book.leader(h); address != "" && address != l.address && !c.b.book.avoids(address, now) {
		m.target = c.dialer.targetAt(address)
		if !c.b.options.dialsMembers() && !slices.Contains(c.b.book.given, m.target.endpoint) {
			c.seekLeaderAtEndpoints()
			return
		}
		c.b.lookUp(m.target.endpoint)
		c.dialer.start(m.target, untilDone)
	}
}

// noteMove is called when a dial of t has ended. If the client has not moved, it plans anew.
func (c *connector) noteMove(t *target) {
	if t == c.move.target {
		c.b.log.Info("remote: cannot move to the leader", "address", t.address, "error", t.err)
		c.b.book.avoid(t.address, time.Now())
		c.seekLeaderAtEndpoints()
	}
}

// seekLeaderAtEndpoints gives up the move's target. Behind NAT, only an endpoint leads to the
// leader.
func (c *connector) seekLeaderAtEndpoints() {
	for _, other := range c.dialer.targetsOf(c.b.book.given) {
		if other != c.move.target && !c.b.book.knowsNodeAt(other.address) {
			c.dialer.start(other, untilDone)
		}
	}
	c.move = move{}
}
