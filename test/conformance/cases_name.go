package conformance

import (
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	// hostName is the only endpoint in the cases that need the feature "hosts". Unless they change
	// that, it resolves to all proxies in order.
	hostName = "lockd.test"
	// slowStep exceeds twice a request's longest first timeout, but is far below a handshake's.
	slowStep = 4200 * time.Millisecond
	// failoverTTL leaves time to notice a failure and to use another node.
	failoverTTL = 3 * time.Second
)

func nameCases() []testCase {
	hosts := []string{"hosts"}
	return []testCase{
		{name: "lookup-slow", run: lookupSlow, needs: hosts,
			rule: "Dial: a lookup does not count against a dial's timeout"},
		{name: "name-hung-address", run: nameHungAddress, needs: hosts,
			rule: "Dial: a client dials every address of a name, so one working address is enough"},
		{name: "name-failover", run: nameFailover, needs: hosts, ttl: failoverTTL,
			rule: "Dial: a client fails over among the addresses of a name in time to keep its locks"},
		{name: "name-changes", run: nameChanges, needs: hosts, ttl: failoverTTL,
			rule: "Dial: each search starts a new lookup, and a failed one is repeated"},
		{name: "lookup-fails", run: func(t *trial) { lastAnswerIsKept(t, resolving(0)) }, needs: hosts, ttl: failoverTTL,
			rule: "Dial: a failed lookup keeps the last answer"},
		{name: "lookup-hangs", run: func(t *trial) { lastAnswerIsKept(t, resolving(time.Hour)) }, needs: hosts,
			ttl: failoverTTL, rule: "Dial: a search dials the last known addresses without waiting for its lookup"},
		{name: "lookup-other-endpoint", run: lookupOtherEndpoint, needs: hosts,
			rule: "Dial: a slow name does not delay the other endpoints"},
	}
}

// resolving returns the request that makes hostName resolve to these endpoints after a delay.
// Without any, the lookup fails.
func resolving(delay time.Duration, endpoints ...int) clientdriver.Request {
	addresses := []string{}
	for _, endpoint := range endpoints {
		addresses = append(addresses, addressOf(endpoint))
	}
	return clientdriver.Request{
		Op: "hosts", Hosts: map[string][]string{hostName: addresses}, LookupMillis: delay.Milliseconds(),
	}
}

// withResolver sets the lookups that a client starts with.
func withResolver(hosts clientdriver.Request) func(*network) {
	return func(n *network) { n.resolver = hosts }
}

// holdThroughFirst returns a client that holds a lock through its first endpoint.
func (t *trial) holdThroughFirst() (*client, *clientdriver.Grant) {
	c := t.client(states(up, dead, dead))
	g := c.acquire("a")
	c.net.set(1, up)
	c.net.set(2, up)
	return c, g
}

// keeps checks that a grant outlasts every renewal so far.
func (c *client) keeps(g *clientdriver.Grant, although string) {
	c.t.sleep(c.t.ttl)
	c.t.expect(c.valid(g), "grant %d was lost, although %s", g.ID, although)
}

func lookupSlow(t *trial) {
	t.client(withResolver(resolving(slowStep, 0, 1, 2))).acquire("a")
}

func nameHungAddress(t *trial) {
	t.client(states(hung, hung, up)).acquire("a")
}

func nameFailover(t *trial) {
	c, g := t.holdThroughFirst()
	c.net.set(0, hung)
	c.keeps(g, "the name has two working addresses")
}

func nameChanges(t *trial) {
	c := t.client(withResolver(resolving(0)))
	call := c.wait("a")
	t.sleep(lateTimeout)
	c.ask(resolving(0, 0))
	g := c.granted(call)
	c.ask(resolving(0, 1))
	c.net.set(0, hung)
	c.keeps(g, "the name has moved to a working address")
}

func lastAnswerIsKept(t *trial, hosts clientdriver.Request) {
	c, g := t.holdThroughFirst()
	c.ask(hosts)
	c.net.set(0, dead)
	c.keeps(g, "an earlier lookup had returned two working addresses")
}

func lookupOtherEndpoint(t *trial) {
	t.client(withResolver(resolving(time.Hour, 0)), func(n *network) {
		n.addresses = append(n.addresses, n.proxies[1].Address())
	}).acquire("a")
}
