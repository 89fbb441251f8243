package conformance

import (
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

func lifecycleCases() []testCase {
	const abandon = "Responses: when a caller gives up, the client sends abandon, "
	cancel := []string{"cancel"}
	return []testCase{
		{name: "exit", run: exit, ttl: time.Second,
			rule: "The local lease: renewals do not keep a program alive, and its locks expire after it exits"},
		{name: "close", run: closeReleases, fake: true,
			rule: "Requests: close ends the session, with its grants and waits"},
		{name: "close-unreachable", run: closeUnreachable, ttl: time.Second,
			rule: "Requests: closing a client that reaches no node returns, because its session expires anyway"},
		{name: "cancel-wait", run: cancelWait, needs: cancel, fake: true, rule: abandon + "which leaves the queue"},
		{name: "cancel-granted", run: cancelGranted, needs: cancel, rule: abandon + "which releases a grant in transit"},
		{name: "cancel-delayed", run: cancelDelayed, needs: cancel, rule: abandon + "which stops an acquire in transit"},
	}
}

func exit(t *trial) {
	c := t.client()
	c.acquire("a")
	ctx, cancel := t.step()
	defer cancel()
	t.note("suite", "closes the client's stdin")
	err := c.process.Exit(ctx)
	t.require(err == nil, "the program did not exit at the end of stdin: %v", err)
	t.rivalAcquires("a")
}

func closeReleases(t *trial) {
	c := t.client()
	t.rivalAcquires("awaited")
	g, waiting := c.acquire("held"), c.wait("awaited")
	t.awaitLock("awaited", 1, 1)
	c.ask(clientdriver.Request{Op: "close"})
	t.expect(t.inspect("held").HolderCount == 0, "the lock is still held after the client has closed")
	t.require(!c.valid(g), "grant %d passed a check after the client had closed", g.ID)
	for _, call := range []*clientdriver.Call{waiting, c.try("other")} {
		c.requireClosed(call)
	}
	t.awaitLock("awaited", 1, 0)
}

func closeUnreachable(t *trial) {
	c := t.client()
	g := c.acquire("a")
	c.net.setAll(hung)
	c.result(c.send(clientdriver.Request{Op: "close"}), "unavailable")
	t.require(!c.valid(g), "grant %d passed a check after the client had closed", g.ID)
}

// cancel cancels an acquire that cannot have finished.
func (c *client) cancel(call *clientdriver.Call) {
	c.ask(clientdriver.Request{Op: "cancel", Grant: call.ID})
	_, code := c.result(call, "canceled")
	c.t.require(code != "", "the canceled acquire %d returned without an error", call.ID)
}

func cancelWait(t *trial) {
	c := t.client()
	blocker := t.rivalAcquires("a")
	call := c.wait("a")
	t.awaitLock("a", 1, 1)
	c.cancel(call)
	t.awaitLock("a", 1, 0)
	t.rivalReleases(blocker)
	t.awaitLock("a", 0, 0)
}

func cancelGranted(t *trial) {
	c := t.client()
	grant := c.net.withholdGrants()
	call := c.wait("a")
	t.await(grant.sprung, "the acquire")
	c.cancel(call)
	c.net.heal()
	t.awaitLock("a", 0, 0)
}

func cancelDelayed(t *trial) {
	c := t.client()
	first, forward := c.delay("acquire", true)
	call := c.wait("a")
	t.await(first.sprung, "the acquire")
	c.cancel(call)
	c.net.heal()
	forward()
	t.awaitLock("a", 0, 0)
}
