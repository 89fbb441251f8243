package conformance

import (
	"time"
)

// lateTimeout is how long to wait for a node's reaction to a late request, which it may ignore.
const lateTimeout = 500 * time.Millisecond

func reconnectCases() []testCase {
	return []testCase{
		{name: "unreachable", run: unreachable,
			rule: "Responses: only busy and timeout mean that another client holds the lock"},
		{name: "hung-node", run: func(t *trial) { waitSurvives(t, hung) }, ttl: 3 * time.Second,
			rule: "Reconnect: a client leaves a node that does not respond, and its waits keep their positions"},
		{name: "new-session", run: newSession, ttl: time.Second,
			rule: "Events: after ended, the client opens a new session and sends its unfinished acquires again"},
		{name: "dead-node", run: func(t *trial) { waitSurvives(t, dead) },
			rule: "Reconnect: when the connection breaks, the client uses the next node, and its waits keep their positions"},
		{name: "bad-endpoints", run: badEndpoints,
			rule: "Reconnect: one working endpoint is enough"},
		{name: "lost-response", run: lostResponse,
			rule: "Reconnect: a request without a response is sent again with the same id, so it executes once"},
		{name: "lost-event", run: lostEvent,
			rule: "Events: seen names the last event that was handled, so events survive a broken connection"},
		{name: "late-duplicate", run: lateDuplicate,
			rule: "Requests: the id is the idempotency key, so a delayed first attempt has no effect"},
		{name: "other-server", run: otherServer,
			rule: "Connect: 404 means that the server is not a node, which is an error unless another endpoint is one"},
	}
}

func unreachable(t *trial) {
	c := t.client(meet(dead, dead, dead))
	_, code := c.result(c.begin(request(200, "a")), "unavailable")
	t.require(code != "", "an acquire returned without an error, although no node was reachable")
	c.net.heal()
	c.acquire("a")
}

func waitSurvives(t *trial, fault state) {
	c := t.client()
	blocker := t.rivalAcquires("a")
	call := c.wait("a")
	t.awaitLock("a", 1, 1)
	behind := t.rivalWaits("a")
	t.awaitLock("a", 1, 2)
	c.net.set(c.awaitInUse(), fault)
	t.poll("the client to wait through another node", func() bool {
		connected := c.net.serving() != nil
		waiters := t.inspect("a").Waiters
		return connected && len(waiters) == 2 && !waiters[0].Disconnected && !waiters[1].Disconnected
	})
	t.rivalReleases(blocker)
	t.poll("a waiter to get the lock", func() bool { return closed(call.Done()) || closed(behind.Done()) })
	t.expect(!closed(behind.Done()), "the client lost its position in the queue")
	c.release(c.granted(call))
	t.rivalGets(behind)
}

func newSession(t *trial) {
	c := t.client()
	blocker := t.rivalAcquires("awaited")
	g, waiting := c.acquire("held"), c.wait("awaited")
	t.awaitLock("awaited", 1, 1)
	c.net.setAll(dead)
	t.rivalAcquires("held")
	c.net.heal()
	t.rivalReleases(blocker)
	t.expect(c.valid(c.granted(waiting)), "the new session's grant is not valid")
	c.requireLost(g)
	c.releaseLost(g)
	c.refused(c.try("held"))
}

func badEndpoints(t *trial) {
	c := t.client(meet(hung, dead), func(n *network) {
		n.addresses = append([]string{"127.0.0.1:1"}, n.addresses...) // refuses connections
	})
	c.release(c.acquire("a"))
}

func lostResponse(t *trial) {
	c := t.client()
	cut := c.net.cutAt((*message).isGrant)
	g := c.outcome(c.try("a"))
	t.await(cut.sprung, "the response to the acquire")
	t.require(g != nil, "the retry found the lock held, by its own first attempt")
	info := t.inspect("a")
	t.require(info.HolderCount == 1 && info.Holders[0].Count == 1 && info.WaiterCount == 0,
		"the acquire did not execute exactly once: %+v", info)

	c.net.cutAtResponse("release")
	c.release(g)
	t.awaitLock("a", 0, 0)
}

func lostEvent(t *trial) {
	c := t.client()
	for _, name := range []string{"a", "b"} { // the second reconnect has an event to acknowledge
		blocker := t.rivalAcquires(name)
		call := c.wait(name)
		t.awaitLock(name, 1, 1)
		c.net.cutAt(func(m *message) bool { return m.Event == "done" })
		t.rivalReleases(blocker)
		t.require(c.valid(c.granted(call)), "the grant is not valid after the reconnect")
	}
}

// delay withholds the next request with this op, and keeps its connection to the node open. The
// returned function forwards it, and gives the node time to execute it.
func (c *client) delay(op string, retriesToo bool) (first *trap, forward func()) {
	first = newTrap()
	c.net.intercept(func(m *message) bool {
		if m.Op != op {
			return true
		}
		if first.catch(m) {
			m.conn.lingers.Store(true)
			return false
		}
		return !retriesToo || m.ID != first.message.ID
	})
	return first, func() {
		first.message.forward()
		c.t.sleep(lateTimeout)
	}
}

func lateDuplicate(t *trial) {
	c := t.client()
	first, forward := c.delay("acquire", false)
	call := c.wait("a")
	t.await(first.sprung, "the acquire")
	first.message.conn.Client.Close()
	c.release(c.granted(call))
	forward()
	t.awaitLock("a", 0, 0)
}

func otherServer(t *trial) {
	t.needMessages() // to gRPC, the proxies' 404 is only a broken connection
	c := t.client(meet(notFound, notFound, notFound))
	_, code := c.result(c.try("a"), "unsupported")
	t.require(code != "", "an acquire returned without an error, although every endpoint responds with 404")
	t.client(meet(notFound, notFound)).acquire("a")
}
