package conformance

import (
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

func leaseCases() []testCase {
	const lease = "The local lease: "
	maxHold := []string{"max_hold"}
	return []testCase{
		{name: "delayed-response", run: delayedResponse, ttl: 3 * time.Second,
			rule: lease + "it counts from when a request was first sent, never from a retry or from the response"},
		{name: "renewal", run: renewal, ttl: time.Second,
			rule: lease + "renewals keep grants and waits alive for any number of TTLs"},
		{name: "partition", run: partition, ttl: 2 * time.Second,
			rule: lease + "a client that reaches no node gives up its grant, and notifies the holder, before the cluster does"},
		{name: "pause", run: pause, ttl: time.Second,
			rule: lease + "every check reads the clock, because timers fire late after a pause"},
		{name: "revival", run: revival, ttl: time.Second, ownNode: true,
			rule: lease + "an interrupted grant is valid again after a renewal and all events before it, unless it was revoked"},
		{name: "stale-grant", run: staleGrant, ttl: time.Second,
			rule: lease + "only valid grants are delivered"},
		{name: "max-hold", run: maxHoldEnds, ttl: time.Second, needs: maxHold, fake: true,
			rule: lease + "a grant ends at its until_ms, even if the lost event does not arrive"},
		{name: "max-hold-after-wait", run: maxHoldAfterWait, ttl: time.Second, needs: maxHold, fake: true,
			rule: lease + "until_ms is machine time, so a max hold counts from the grant and not from the request"},
		{name: "extend", run: extend, ttl: time.Second, needs: maxHold, fake: true,
			rule: "Requests: extend moves a grant's until_ms, and fails for a grant that has ended"},
	}
}

// delayedResponse delivers a renewal's response 0.4 TTLs late: after two retries, and while the
// previous renewal still counts. A client that counts from the retry gains a third of the TTL.
func delayedResponse(t *trial) {
	c := t.client()
	g := c.acquire("a")
	rival := t.rivalWaits("a")
	s := c.net.stall("renew")
	t.poll("a renewal", func() bool { return closed(s.captured) || closed(rival.Done()) })
	t.expect(closed(s.captured), "the session expired without any fault")
	t.sleep(time.Until(s.at.Add(t.ttl * 4 / 10)))
	s.deliver()
	t.sleep(time.Until(s.at.Add(t.ttl * 7 / 10)))
	inTime := closed(s.delivered) && c.valid(g)

	// The rival's grant can be slow to arrive, but the cluster is free to issue it from now on.
	t.sleep(time.Until(s.at.Add(t.ttl)))
	t.require(!c.valid(g), "grant %d passed a check a full TTL after its last renewal", g.ID)
	t.assume(time.Since(s.at) < t.ttl*115/100, "the check was too slow to tell")
	t.expect(inTime, "the client did not renew its lease with a response that took 0.4 TTLs")
	t.rivalGets(rival)
	c.requireLost(g)
}

func renewal(t *trial) {
	c := t.client()
	blocker := t.rivalAcquires("awaited")
	g, waiting := c.acquire("held"), c.wait("awaited")
	t.sleep(3 * t.ttl)
	t.expect(c.valid(g) && !closed(g.Lost), "grant %d was lost without any fault", g.ID)
	if t.rivalTries("held") != nil {
		c.requireLost(g)
		t.expect(false, "the session expired without any fault")
	}
	t.rivalReleases(blocker)
	t.expect(c.valid(c.granted(waiting)), "a grant is not valid after a long wait")
}

func partition(t *trial) {
	c := t.client()
	g := c.acquire("a")
	c.net.setAll(hung)
	t.rivalAcquires("a")
	notified := closed(g.Lost)
	c.requireLost(g)
	t.expect(notified || !c.notifies(), "the loss was notified only after the rival had got the lock")
}

func pause(t *trial) {
	c := t.client()
	g := c.acquire("a")
	err := c.process.Pause()
	if errors.Is(err, errors.ErrUnsupported) {
		t.exit(ending{verdict: verdict.Unsupported, detail: "this system cannot pause a process"})
	}
	t.must(err)
	t.note("suite", "pauses the client")
	c.net.setAll(hung) // only its own clock can tell it
	t.rivalAcquires("a")
	check := c.send(clientdriver.Request{Op: "check", Grant: g.ID}) // races with its timers
	t.note("suite", "resumes the client")
	t.must(c.process.Resume())
	r, _ := c.result(check)
	t.require(!r.OK, "TWO HOLDERS: grant %d passed a check after a pause, while the rival held the lock", g.ID)
	c.awaitLoss(g)
}

// lengthenSession is a filter that gives the session a long TTL behind the client's back, so that
// it outlives the lease.
func lengthenSession(m *message) bool {
	if m.Op == "open" {
		m.set("ttl_ms", fmt.Sprint(longTTL.Milliseconds()))
	}
	return true
}

// revival revokes one of two locks during an outage. A renewal overtakes that event.
func revival(t *trial) {
	c := t.client()
	kept, revoked := c.acquire("kept"), c.acquire("revoked")
	c.expire(kept, "kept")
	// After a stall of the host, that loss can be an earlier one, from which both have recovered.
	t.poll("the lease to run out", func() bool { return !c.valid(revoked) })
	t.node.mute.Store(true)
	t.forceRelease("revoked")
	t.rivalAcquires("revoked")
	c.endOutage()
	t.sleep(t.ttl)
	c.requireLost(revoked)

	t.node.mute.Store(false)
	c.awaitRevival(kept)
	c.requireLost(revoked)
	c.releaseLost(revoked)
	t.requireKept("kept")
	c.release(kept)
	t.awaitLock("kept", 0, 0)
}

func (c *client) awaitRevival(g *clientdriver.Grant) {
	c.t.poll(fmt.Sprintf("grant %d to be valid again", g.ID), func() bool { return c.valid(g) })
}

func staleGrant(t *trial) {
	c := t.client()
	s := c.net.stall("acquire")
	call := c.wait("a")
	t.await(s.captured, "the acquire")
	rival := t.rivalAcquires("a")
	s.deliver()
	t.poll("the client to send the acquire again", func() bool { return closed(s.delivered) || closed(call.Done()) })
	t.sleep(t.ttl / 10) // or it might find the connection closed before it reads the response
	c.net.setAll(dead)
	c.net.heal()
	t.rivalReleases(rival)
	if r, code := c.result(call, "lost"); code == "" {
		t.require(len(r.Tokens) == 1 && r.Tokens[0] > rival.Token,
			"the client delivered a grant that had expired before the rival got the lock")
	}
}

// withMaxHold returns an acquire whose max hold is the trial's TTL.
func (t *trial) withMaxHold(name string) clientdriver.Request {
	r := request(clientdriver.Forever, name)
	r.MaxHoldMillis = t.ttl.Milliseconds()
	return r
}

func maxHoldEnds(t *trial) {
	c := t.client()
	c.net.setFilter(func(m *message) bool { return m.Event != "lost" })
	g := c.granted(c.begin(t.withMaxHold("a")))
	t.expect(c.valid(g), "grant %d is not valid at the start of its max hold", g.ID)
	t.rivalAcquires("a")
	c.requireLost(g)
}

func maxHoldAfterWait(t *trial) {
	c := t.client()
	c.net.setFilter(func(m *message) bool { return m.Event != "lost" })
	blocker := t.rivalAcquires("a")
	call := c.begin(t.withMaxHold("a"))
	t.awaitLock("a", 1, 1)
	t.sleep(t.ttl * 3 / 2)
	t.rivalReleases(blocker)
	g := c.granted(call)
	t.expect(c.valid(g), "grant %d is not valid at the start of its max hold", g.ID)
	t.rivalAcquires("a")
	c.requireLost(g)
}

func extend(t *trial) {
	c := t.client()
	g := c.granted(c.begin(t.withMaxHold("a")))
	longer := clientdriver.Request{Op: "extend", Grant: g.ID, MaxHoldMillis: longTTL.Milliseconds()}
	t.expect(c.ask(longer).OK, "a valid grant could not be extended")
	t.sleep(t.ttl * 3 / 2)
	t.expect(c.valid(g) && t.rivalTries("a") == nil, "grant %d ended although it was extended", g.ID)
	t.forceRelease("a")
	t.require(!c.ask(longer).OK, "a revoked grant was extended")
	c.awaitLoss(g)
}
