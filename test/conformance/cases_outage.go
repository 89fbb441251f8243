package conformance

import (
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	// usualTimeout is how long a client lets a bounded call wait for a node.
	usualTimeout = 10 * time.Second
	// refusedTimeout is how long a try waits while every address refuses connections.
	refusedTimeout = 3 * time.Second
)

func outageCases() []testCase {
	return []testCase{
		{name: "candidate-first", run: candidateFirst,
			rule: "Waits during an outage: a wait without a limit outlasts one, even before the first connection"},
		{name: "try-refused", run: tryRefused,
			rule: "Waits during an outage: a try fails early if every address refuses connections, but outlasts an election"},
	}
}

func candidateFirst(t *trial) {
	c := t.client((*network).stopListening)
	calls := []*clientdriver.Call{c.wait("a")}
	if t.declares("election") {
		calls = append(calls, c.begin(campaign("election", "one")))
	}
	t.sleep(usualTimeout + refusedTimeout)
	for _, call := range calls {
		t.require(!closed(call.Done()), "acquire %d has no limit, but gave up during an outage", call.ID)
	}
	c.net.listenAgain(up)
	for _, call := range calls {
		c.granted(call)
	}
}

func tryRefused(t *trial) {
	c := t.client((*network).stopListening)
	c.requireTryFailsEarly()

	c.net.listenAgain(up)
	c.acquire("connected")
	c.net.setAll(hung)
	call := c.try("a")
	t.sleep(refusedTimeout * 3 / 2)
	t.expect(!closed(call.Done()), "try %d gave up early, although the nodes accept connections", call.ID)
	c.net.heal()
	c.granted(call)

	c.net.stopListening()
	c.requireTryFailsEarly()
	c.net.listenAgain(up)
	c.acquire("reconnected")
	t.awaitLock("refused", 0, 0)
}

func (c *client) requireTryFailsEarly() {
	call := c.try("refused")
	c.t.expect(c.t.endsWithin(call, (refusedTimeout+usualTimeout)/2),
		"try %d still waits, although every address refuses connections", call.ID)
	_, code := c.result(call, "unavailable")
	c.t.require(code != "", "try %d returned without an error, although no node was reachable", call.ID)
}
