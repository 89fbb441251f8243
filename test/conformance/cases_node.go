package conformance

import (
	"slices"
	"sync"
	"time"
)

// nodeCases check which node a client uses, and when it leaves one.
func nodeCases() []testCase {
	return []testCase{
		{name: "idle-hung-node", run: idleHungNode,
			rule: "The local lease: a client renews at least every 10 s, so a waiter notices a hung node with any TTL"},
		{name: "slow-responses", run: slowResponses,
			rule: "Reconnect: a request's timeout doubles while every node is slow"},
		{name: "catches-up", run: catchesUp, ttl: failoverTTL,
			rule: "Reconnect: after a timeout, the old connection stays until there is a new one"},
		{name: "stuck-request", run: stuckRequest, ttl: failoverTTL,
			rule: "Reconnect: each request has its own timeout on every connection, even if other requests get responses"},
		{name: "mute-leader", run: func(t *trial) { leavesFalseLeader(t, func(*message) {}) }, ttl: failoverTTL,
			rule: "Dial: a node that upgrades but never responds has failed, even if it calls itself the leader"},
		{name: "deposed-leader", run: func(t *trial) { leavesFalseLeader(t, respondWithRetry) }, ttl: failoverTTL,
			rule: "Dial: a node that only responds with retry has failed, even if it calls itself the leader"},
		{name: "best-role", run: bestRole,
			rule: "Dial: a new client takes the node with the best role, not the first to respond"},
		{name: "draining-node", run: drainingNode,
			rule: "Dial: a client leaves a draining node before the connection fails"},
		{name: "all-draining", run: allDraining, ttl: failoverTTL,
			rule: "Dial: a search switches only to a strictly better connection"},
		{name: "search-fails", run: searchFails, ttl: failoverTTL,
			rule: "Dial: a search never costs the current connection"},
		{name: "load-balancer", run: loadBalancer, ttl: 2 * failoverTTL,
			rule: "Dial: a failed address is dialed again, because one address can lead to several nodes"},
		{name: "leaderless-node", run: leaderlessNode, ttl: 2 * failoverTTL,
			rule: "Dial: a client on a leaderless node keeps dialing, even its own address"},
		{name: "proxy-errors", run: func(t *trial) { waitOutlasts(t, badGateway, badGateway, badGateway) },
			rule: "Connect: a proxy's 502, 503 and 504 are temporary, whatever their bodies"},
		{name: "proxy-no-route", run: func(t *trial) { waitOutlasts(t, noRoute, noRoute, noRoute) },
			rule: "Connect: once a client has connected, an HTTP error that is not from a node is temporary"},
		{name: "one-refusal", run: func(t *trial) { waitOutlasts(t, forbidden, dead, notFound) },
			rule: "Dial: a refusal is final only if no address has a temporary error"},
	}
}

// awaitInUse returns the endpoint that serves the session.
func (c *client) awaitInUse() (endpoint int) {
	c.t.poll("the client to be connected", func() bool {
		conn := c.net.serving()
		if conn != nil {
			endpoint = conn.endpoint
		}
		return conn != nil
	})
	return endpoint
}

// idleHungNode takes longer than a step for a client that renews only every third of longTTL.
func idleHungNode(t *trial) {
	c := t.client(states(up, dead, dead))
	blocker := t.rivalAcquires("a")
	call := c.wait("a")
	t.awaitLock("a", 1, 1)
	c.acquire("b") // by now, the wait has its response
	c.net.set(1, up)
	c.net.set(0, hung)
	t.rivalReleases(blocker)
	c.granted(call)
}

// slowResponses delays grants by more than the first timeout, on every connection.
func slowResponses(t *trial) {
	c := t.client()
	c.net.intercept(func(m *message) bool {
		if m.isGrant() {
			time.AfterFunc(slowStep*2/3, m.forward) // pongs overtake it
		}
		return !m.isGrant()
	})
	c.acquire("a")
}

func catchesUp(t *trial) {
	const hungDials = 1000
	c := t.client()
	c.acquire("connected")
	c.net.admitNext(slices.Repeat([]state{hung}, hungDials)...)
	grant := c.net.withholdGrants()
	call := c.wait("a")
	t.await(grant.sprung, "the acquire")
	t.poll("the client to dial again", func() bool { return c.net.turnsLeft() < hungDials })
	t.sleep(t.ttl / 10)
	t.expect(grant.message.conn.Context().Err() == nil, "the client closed its connection before it had another")
	grant.message.forward()
	c.granted(call)
}

// stuckRequest drops an acquire on two connections, and forwards everything else.
func stuckRequest(t *trial) {
	c := t.client()
	var mu sync.Mutex
	var stuck []*conn
	c.net.intercept(func(m *message) bool {
		mu.Lock()
		defer mu.Unlock()
		if m.Op == "acquire" && len(stuck) < 2 && !slices.Contains(stuck, m.conn) {
			stuck = append(stuck, m.conn)
		}
		return m.Op != "acquire" || !slices.Contains(stuck, m.conn)
	})
	c.acquire("a")
}

func respondWithRetry(m *message) {
	if m.Op == "open" {
		m.conn.reply(`{"event":"error","status":"retry","error":"no leader"}`)
		m.conn.Close()
	} else if m.isRequest {
		m.conn.reply(`{"id":%d,"status":"retry","retry_ms":50,"error":"no leader"}`, m.ID)
	}
}

// leavesFalseLeader cuts the node in use off from its peers. It is still the first to upgrade a
// connection, and the only one that calls itself the leader.
func leavesFalseLeader(t *trial, respond func(*message)) {
	leader := disguise{role: "leader"}
	c := t.client(disguised(leader, leader, leader))
	g := c.acquire("a")
	deposed := c.awaitInUse()
	c.net.intercept(func(m *message) bool {
		if m.conn.endpoint == deposed {
			respond(m)
		}
		return m.conn.endpoint != deposed
	})
	c.net.disguise(func(i int, d *disguise) {
		if i != deposed {
			*d = disguise{role: "follower", delay: 50 * time.Millisecond}
		}
	})
	c.keeps(g, "two followers work")
}

func bestRole(t *trial) {
	c := t.client(disguised(
		disguise{role: "draining"}, disguise{role: "follower"}, disguise{role: "leader", delay: 50 * time.Millisecond}))
	c.acquire("a")
	t.expect(c.awaitInUse() == 2, "the client did not start at the leader")
}

func drainingNode(t *trial) {
	leader := disguise{role: "leader"}
	c := t.client(disguised(leader, leader, leader))
	blocker := t.rivalAcquires("awaited")
	g, waiting := c.acquire("held"), c.wait("awaited")
	t.awaitLock("awaited", 1, 1)
	draining := c.awaitInUse()
	c.net.setRoles(draining, "draining", "follower")
	t.poll("the client to leave the draining node", func() bool { return c.awaitInUse() != draining })
	t.rivalReleases(blocker)
	c.granted(waiting)
	c.release(g)
}

// staysDespite checks that a change causes no reconnect.
func (c *client) staysDespite(change func(inUse int), although string) {
	g := c.acquire("a")
	inUse := c.net.serving()
	c.t.assume(inUse != nil, "the client reconnected before the case began")
	change(inUse.endpoint)
	c.keeps(g, "its connection worked")
	c.t.expect(c.net.serving() == inUse, "the client replaced a working connection, although %s", although)
}

func allDraining(t *trial) {
	c := t.client()
	c.staysDespite(func(inUse int) { c.net.setRoles(inUse, "draining", "draining") }, "all nodes were draining")
}

func searchFails(t *trial) {
	c := t.client(states(up, dead, notFound), disguised(disguise{role: "follower"}, disguise{}, disguise{}))
	c.staysDespite(func(inUse int) {
		c.net.set(1, hung)
		c.net.setRoles(inUse, "draining", "")
	}, "no other node was reachable")
}

func oneAddress(n *network) { n.addresses = n.addresses[:1] }

// loadBalancer has one address. The node behind it hangs, and also gets the next connection.
func loadBalancer(t *trial) {
	c := t.client(oneAddress)
	g := c.acquire("a")
	c.net.admitNext(hung)
	c.net.silence()
	c.keeps(g, "its address leads to a working node again")
}

// leaderlessNode has one address, which leads to a partitioned node so often that the lease cannot
// outlast a request's timeout on each connection.
func leaderlessNode(t *trial) {
	c := t.client(oneAddress)
	g := c.acquire("a")
	turns := 2 + int(t.ttl/(2*failoverTTL)) // a later attempt has a longer TTL
	c.net.admitNext(slices.Repeat([]state{leaderless}, turns)...)
	c.net.set(0, dead)
	c.net.set(0, up)
	c.keeps(g, "its address also leads to a node that knows a leader")
}

// waitOutlasts gives the endpoints these states for a while, in which a wait must not fail.
func waitOutlasts(t *trial, faults ...state) {
	c := t.client()
	blocker := t.rivalAcquires("awaited")
	g, waiting := c.acquire("held"), c.wait("awaited")
	t.awaitLock("awaited", 1, 1)
	before := c.net.accepted()
	states(dead, dead, dead)(c.net)
	states(faults...)(c.net)
	t.poll("the client to dial every endpoint twice", func() bool {
		return c.net.accepted() >= before+2*endpointCount || closed(waiting.Done())
	})
	c.net.heal()
	t.rivalReleases(blocker)
	c.granted(waiting)
	c.release(g)
}
