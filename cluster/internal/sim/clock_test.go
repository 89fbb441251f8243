package sim

import (
	"slices"
	"time"
)

// A rate is how many nanoseconds a clock counts in realRate nanoseconds of real time.
type rate int64

// Only the ratio of two clocks matters, so real time is defined as the fastest clock of any leader.
// A leader whose clock is slewed forward is one whose clients are all slow.
const (
	realRate    rate = 60
	slowestRate      = realRate * 9 / 10 // the limit in docs/reference/time.md
)

// A hostClock has its own start, and a rate that changes from time to time.
type hostClock struct {
	sim    *simulation
	rate   rate
	rates  []rate        // from which the next is picked
	change time.Duration // when that happens, in real time
	real   time.Duration // of the last reading
	local  time.Duration // its result

	misranUntil time.Duration // the last local time that it reached at a rate that is not tolerated
}

// clientClock returns a clock that is often as slow as the guarantees tolerate.
func (sim *simulation) clientClock() *hostClock {
	return sim.newClock(slowestRate, slowestRate, slowestRate, realRate*11/12, realRate, realRate*13/12)
}

func (sim *simulation) nodeClock() *hostClock {
	return sim.newClock(realRate, realRate, realRate, realRate*11/12)
}

func (sim *simulation) newClock(rates ...rate) *hostClock {
	return &hostClock{sim: sim, rate: rates[0], rates: rates, real: sim.now, local: sim.between(0, time.Hour)}
}

func (c *hostClock) read() time.Duration {
	c.local += (c.sim.now - c.real) * time.Duration(c.rate) / time.Duration(realRate)
	c.real = c.sim.now
	if !slices.Contains(c.rates, c.rate) {
		c.misranUntil = c.local
	}
	if c.real >= c.change {
		c.rate, c.change = pick(c.sim, c.rates...), c.real+c.sim.between(0, 20*time.Second)
	}
	return c.local
}

// misrun makes the clock stop, crawl or race for a while. No guarantee covers that.
func (c *hostClock) misrun() {
	c.read()
	c.rate, c.change = pick(c.sim, 0, 0, 0, realRate/2, 10*realRate), c.real+c.sim.between(time.Second, 3*time.Second)
}
