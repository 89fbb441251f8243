package conformance

import (
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// chronyRate is machine time's rate by a clock that chrony slows down as much as it may by default.
const chronyRate = 12.0 / 11

func clockCases() []testCase {
	const (
		lease = "The local lease: "
		ttl   = 2 * time.Second // the shortest whose margin is only a tenth
	)
	return []testCase{
		{name: "past-slew", run: pastSlew, ttl: ttl, ownNode: true,
			rule: lease + "it rests on one request, so an earlier clock error does not lengthen it"},
		{name: "past-slew-max-hold", run: pastSlewMaxHold, ttl: ttl, ownNode: true, needs: []string{"max_hold"},
			rule: lease + "an earlier clock error does not lengthen a max hold"},
		{name: "steady-slew", run: steadySlew, ttl: ttl, ownNode: true,
			rule: lease + "the margin covers a clock that loses a twelfth, for any length of time"},
	}
}

// correctClock lets machine time gain half a TTL on the client's clock, and then waits for a TTL.
// No time daemon is that fast, but it keeps the cases short, and a past rate must not matter.
func (t *trial) correctClock() {
	t.setRate(1.5)
	t.sleep(t.ttl)
	t.setRate(1)
	t.sleep(t.ttl)
}

// requireYields checks that a grant is valid now, but no longer when the rival gets its lock.
func (c *client) requireYields(g *clientdriver.Grant, name string) {
	c.t.node.mute.Store(true) // so that only its own lease can end the grant
	c.t.expect(c.valid(g), "grant %d was lost without any fault", g.ID)
	c.t.poll("the rival to get the lock", func() bool { return c.t.rival.try(name) != nil })
	c.t.note("rival", "holds %q", name)
	c.requireLost(g)
}

func pastSlew(t *trial) {
	c := t.client()
	g := c.acquire("a")
	t.correctClock()
	c.net.setAll(hung)
	c.requireYields(g, "a")
}

func pastSlewMaxHold(t *trial) {
	c := t.client()
	first := c.acquire("first")
	t.correctClock()
	g := c.granted(c.begin(t.withMaxHold("a")))
	t.expect(c.valid(first), "the session expired without any fault")
	c.requireYields(g, "a")
}

func steadySlew(t *trial) {
	t.setRate(chronyRate)
	c := t.client()
	g := c.acquire("a")
	t.sleep(3 * t.ttl)
	c.net.setAll(hung)
	c.requireYields(g, "a")
}
