package conformance

import "strings"

const (
	// severalDials of one address leave a client time to dial all others that it wants to.
	severalDials = 4
	// briefWaitMillis is the limit of a wait that is expected to fail.
	briefWaitMillis = 300
)

// In memberCases, the first proxy is the client's only endpoint.
func memberCases() []testCase {
	return []testCase{
		{name: "members", run: learnsMembers,
			rule: "Members: a client dials them when no endpoint serves, and moves among them to the leader"},
		{name: "members-change", run: membersChange,
			rule: "Members: a client learns of a change on its open connection"},
		{name: "members-unused", run: membersUnused,
			rule: "Members: a client stays with an endpoint that serves, even a follower, and redials it first"},
		{name: "wrong-members", run: wrongMembers,
			rule: "Members: a client never uses another cluster at a learned address, nor gives up because of one"},
		{name: "endpoints-only", run: endpointsOnly,
			rule: "Members: with LOCKD_ENDPOINTS_ONLY, a client dials only its endpoints"},
		{name: "spare", run: leavesSpare,
			rule: "Members: a client moves on from a spare, even if that is its only endpoint"},
		{name: "spare-only", run: staysAtSpare,
			rule: "Members: a client that cannot leave a spare says so in its errors"},
	}
}

// leads makes one proxy the leader, and the others followers.
func leads(proxy int) func(*network) {
	return func(n *network) { n.setRoles(proxy, "leader", "follower") }
}

// firstIsSpare makes the first proxy a spare, which responds to no request.
func firstIsSpare(n *network) {
	n.set(0, leaderless)
	disguised(disguise{role: "spare"}, disguise{role: "leader"}, disguise{role: "follower"})(n)
}

// dialsOfMembers counts the connections to the proxies that are no endpoints.
func (n *network) dialsOfMembers() int { return n.accepted() - n.proxies[0].Accepted() }

// keepBusy sends enough requests that a follower's client looks for the leader.
func (c *client) keepBusy() {
	for range busyResponses * 3 / 4 {
		c.release(c.acquire("busy"))
	}
}

func learnsMembers(t *trial) {
	c := t.client(knowsOnlyFirst(0, 1), leads(0))
	g := c.acquire("held")
	t.expect(c.net.dialsOfMembers() == 0, "the client dialed a member, although its endpoint was the leader")
	c.net.set(0, dead)
	c.release(g)

	leads(2)(c.net)
	c.net.nameMembers(1, 2) // which also names the leader to a gRPC client
	c.workUntilAt(2)
}

func membersChange(t *trial) {
	c := t.client(knowsOnlyFirst(0, 1), leads(0))
	g := c.acquire("a")
	c.net.nameMembers(0, 2)
	c.acquire("b") // its response follows the change
	states(dead, dead, up)(c.net)
	c.release(g)
}

func membersUnused(t *trial) {
	t.needMessages() // the Go client moves to the leader's own address
	c := t.client(knowsOnlyFirst(0, 1, 2), leads(1))
	c.keepBusy()
	t.expect(c.net.dialsOfMembers() == 0, "the client dialed a member, although its endpoint served")
	c.net.cutAtResponse("acquire")
	c.acquire("a")
	t.expect(c.net.dialsOfMembers() == 0, "the client dialed a member, although its endpoint accepted it again")
}

func wrongMembers(t *trial) {
	c := t.client(knowsOnlyFirst(0, 1, 2), states(up, up, forbidden),
		disguised(disguise{role: "leader"}, disguise{role: "leader", cluster: otherID}, disguise{}))
	c.acquire("a")
	c.net.set(0, dead)
	call := c.wait("b")
	t.poll("several dials of each member", func() bool {
		t.require(!c.net.hasOpenedAt(1), "the client used another cluster's node at a learned address")
		return min(c.net.proxies[1].Accepted(), c.net.proxies[2].Accepted()) >= severalDials
	})
	c.net.set(0, up)
	c.granted(call)
}

func endpointsOnly(t *trial) {
	t.endpointsOnly = true
	c := t.client(knowsOnlyFirst(0, 1, 2), leads(1))
	requireRestricted := func() bool {
		t.require(c.net.dialsOfMembers() == 0, "the client dialed a member, although LOCKD_ENDPOINTS_ONLY was set")
		return true
	}
	c.keepBusy()
	want := c.net.proxies[0].Accepted() + severalDials
	c.net.set(0, dead)
	call := c.wait("a")
	t.poll("several dials of the endpoint", func() bool {
		return requireRestricted() && c.net.proxies[0].Accepted() >= want
	})
	c.net.set(0, up)
	c.granted(call)
	requireRestricted()
}

func leavesSpare(t *trial) {
	t.client(knowsOnlyFirst(1, 2), firstIsSpare).acquire("a")
}

func staysAtSpare(t *trial) {
	t.endpointsOnly = true
	c := t.client(knowsOnlyFirst(1, 2), firstIsSpare)
	t.poll("an error that mentions the spare", func() bool { // an earlier one can precede the handshake
		call := c.begin(request(briefWaitMillis, "a"))
		_, code := c.result(call, "unavailable")
		t.require(code != "", "acquire %d returned without an error, although its only node was a spare", call.ID)
		_, err := call.Wait(t.ctx)
		return strings.Contains(err.Error(), "spare")
	})
}
