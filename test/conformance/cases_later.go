package conformance

import (
	"sync/atomic"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// laterName stands for a status or an event that a later release has added.
const laterName = `"from_the_future"`

// unknownStatus hides two grants behind a new status: one in a response, and one in an event.
func unknownStatus(t *trial) {
	c := t.client()
	other := c.acquire("other")
	blocker := t.rivalAcquires("b")
	c.net.intercept(func(m *message) bool {
		if m.isGrant() || m.Event == "done" {
			m.set("status", laterName)
			m.set("error", `"a reason from the future"`)
		}
		return true
	})
	granted, queued := c.wait("a"), c.wait("b")
	t.awaitLock("b", 1, 1)
	t.rivalReleases(blocker)
	c.fails(granted)
	c.fails(queued)
	t.awaitLock("a", 0, 0)
	t.awaitLock("b", 0, 0)
	c.release(other)
}

// fails requires a call to end with an error, whatever its code.
func (c *client) fails(call *clientdriver.Call) {
	c.t.await(call.Done(), "the response to a request that has failed")
	_, err := call.Wait(c.t.ctx)
	c.t.require(err != nil, "request %d returned without an error", call.ID)
}

func unknownLoss(t *trial) {
	c := t.client()
	g, other := c.acquire("a"), c.acquire("b")
	c.net.intercept(func(m *message) bool {
		if m.Event == "lost" {
			m.set("status", laterName)
		}
		return true
	})
	t.forceRelease("a")
	c.awaitLoss(g)
	c.release(other)
}

// unknownEvent renames a loss, because only the cluster can number an event.
func unknownEvent(t *trial) {
	c := t.client()
	c.acquire("a")
	other := c.acquire("b")
	var acknowledged atomic.Bool
	c.net.intercept(func(m *message) bool {
		if m.Event == "lost" {
			m.set("event", laterName)
		}
		if m.isRequest && m.Seen > 0 {
			acknowledged.Store(true)
		}
		return true
	})
	t.forceRelease("a")
	t.poll("a request that acknowledges the event", func() bool {
		c.release(c.acquire("c")) // sooner than the next renewal
		return acknowledged.Load()
	})
	c.release(other)
}
