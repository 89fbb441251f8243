package conformance

import (
	"fmt"
	"slices"
	"time"
)

const (
	// busyResponses is how many responses from a follower make a client look for the leader.
	busyResponses = 100
	// slowResponse is after the timeout of an unanswered ping, and before the timeout of a request.
	slowResponse = 1300 * time.Millisecond
	// idleTime is how long a case watches for a dial that must not happen.
	idleTime = 2 * time.Second
)

// dialCases check that slowness causes no handshakes. They apply to gRPC too.
func dialCases() []testCase {
	return []testCase{
		{name: "dead-address", run: deadAddress,
			rule: "Dial: a handshake without a response times out, and only then is its address dialed again"},
		{name: "slow-handshake", run: slowHandshake,
			rule: "Dial: a new client waits for a slow handshake, and does not repeat it"},
		{name: "slow-failover", run: slowFailover,
			rule: "Dial: a client that has lost its connection waits for a slow handshake, and does not repeat it"},
		{name: "slow-and-leaderless", run: slowAndLeaderless,
			rule: "Dial: a handshake continues although a node that cannot serve has responded first"},
		{name: "first-node", run: firstNode,
			rule: "Dial: a search ends at the first node that can serve, and leaves no other connection"},
		{name: "busy-follower", run: busyFollower,
			rule: "Dial: a client moves from a follower to the leader once it is busy, but not immediately"},
		{name: "slow-node", run: slowNode,
			rule: "Reconnect: a node that responds to pings has the whole timeout for a request"},
	}
}

// settledClient returns a client without a reason to dial, and the endpoint in use.
//
// On a busy host, even the first response can time out. The client then marks that address as
// failed, and rightly gives its next handshake little time. Such a client is replaced.
func (t *trial) settledClient() (c *client, inUse int) {
	leader := disguise{role: "leader"}
	for number := 1; ; number++ {
		c = t.client(disguised(leader, leader, leader))
		c.acquire(fmt.Sprint("connected-", number))
		inUse = c.awaitOneConnection()
		hasLeft := func(endpoint int) bool { return endpoint != inUse && c.net.hasOpenedAt(endpoint) }
		if !slices.ContainsFunc(c.net.dials(), hasLeft) {
			return c, inUse
		}
		t.assume(number < attemptsMax, "the cluster was so slow that %d new clients failed over", number)
	}
}

// awaitOneConnection returns the endpoint in use, once the client has closed all other connections.
func (c *client) awaitOneConnection() int {
	c.t.poll("the client to close its spare connections", func() bool { return c.net.open() == 1 })
	return c.awaitInUse()
}

// expectNoRepeat checks that no slow endpoint was dialed twice, apart from the first skip dials.
// It ignores the dials after one of them has opened a session: on a busy host, the client then
// rightly looks for another node if a response is late.
func (c *client) expectNoRepeat(skip int) {
	var counts [endpointCount]int
	c.net.mu.Lock()
	for _, dial := range c.net.conns[skip:] {
		if dial.served <= skip {
			counts[dial.endpoint]++
		}
	}
	c.net.mu.Unlock()
	for endpoint, count := range counts {
		c.t.expect(count <= 1 || c.net.disguiseOf(endpoint).delay == 0,
			"the client began %d handshakes with endpoint %d, which was only slow", count, endpoint+1)
	}
}

// deadAddress has two clients, because an only address has a shorter timeout.
func deadAddress(t *trial) {
	one := t.client(oneAddress, func(n *network) { n.admitNext(hung, hung) })
	several := t.client(func(n *network) { n.admitNext(hung, hung, hung) })
	first, second := one.wait("a"), several.wait("b")
	t.await(first.Done(), "the client to get past two hung handshakes at its only address")
	one.granted(first)
	one.awaitOneConnection()
	t.await(second.Done(), "the client to get past a hung handshake at each address")
	several.granted(second)
	several.awaitOneConnection()
}

func slowHandshake(t *trial) {
	slow := disguise{role: "leader", delay: slowStep}
	c := t.client(disguised(slow, slow, slow))
	c.acquire("a")
	c.expectNoRepeat(0)
}

// slowFailover has only one node left for its second failover.
func slowFailover(t *trial) {
	c, inUse := t.settledClient()
	c.net.disguise(func(_ int, d *disguise) { d.delay = slowStep })
	for _, name := range []string{"a", "b"} {
		before := len(c.net.dials())
		c.net.set(inUse, dead)
		c.acquire(name)
		c.expectNoRepeat(before)
		inUse = c.awaitOneConnection()
	}
}

func slowAndLeaderless(t *trial) {
	c, inUse := t.settledClient()
	fast, slow := (inUse+1)%endpointCount, (inUse+2)%endpointCount
	c.net.disguise(func(i int, d *disguise) {
		if i == slow {
			d.delay = slowStep
		}
	})
	before := len(c.net.dials())
	c.net.set(fast, leaderless)
	c.net.set(inUse, dead)
	c.acquire("a")
	t.expect(slices.Contains(c.net.dials()[before:], fast), "the client dialed no other node during a slow handshake")
	c.expectNoRepeat(before)
	c.awaitOneConnection()
}

// firstNode assigns the roles during the handshakes, so that the leader responds second.
func firstNode(t *trial) {
	c, inUse := t.settledClient()
	c.net.disguise(func(_ int, d *disguise) { d.delay = time.Second })
	before := len(c.net.dials())
	c.net.set(inUse, dead)
	call := c.wait("a")
	t.poll("the client to dial", func() bool { return len(c.net.dials()) > before })
	first := c.net.dials()[before]
	c.net.disguise(func(i int, d *disguise) {
		if i == first || i == inUse {
			d.role = "follower"
		}
	})
	c.granted(call)
	t.sleep(idleTime)
	t.expect(c.awaitOneConnection() == first, "the client passed over a follower that had responded first")
	c.expectNoRepeat(before)
}

func busyFollower(t *trial) {
	c, inUse := t.settledClient()
	leader := (inUse + 1) % endpointCount
	before := c.net.accepted()
	c.net.setRoles(leader, "leader", "follower")
	t.sleep(idleTime)
	t.expect(c.net.accepted() == before, "an idle client dialed as soon as its node became a follower")
	c.workUntilAt(leader)
	c.net.setRoles(inUse, "leader", "follower")
	c.workUntilAt(inUse)
}

// workUntilAt keeps the client busy until it uses only the leader.
func (c *client) workUntilAt(leader int) {
	for responses := 0; c.awaitInUse() != leader; responses += 2 {
		c.t.expect(responses < 4*busyResponses, "the client still uses a follower after %d responses", responses)
		c.release(c.acquire("a"))
		if responses > busyResponses {
			c.t.sleep(pollInterval) // a dial takes time, however fast the requests are
		}
	}
	c.awaitOneConnection()
}

func slowNode(t *trial) {
	c, _ := t.settledClient()
	before := c.net.accepted()
	c.net.disguise(func(_ int, d *disguise) { d.lag = slowResponse })
	c.release(c.acquire("a"))
	t.expect(c.net.accepted() == before, "the client dialed, although its node was only slow")
}
