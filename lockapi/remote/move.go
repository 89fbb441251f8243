package remote

import (
	"math/rand/v2"
	"slices"
	"time"
)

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
