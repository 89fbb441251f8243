package clock

import (
	"sync/atomic"
	"time"
)

const (
	// askEvery is the longest time between two system calls.
	askEvery = 50 * time.Millisecond
	// askJitter is by how much two readings of a clock may differ because the process was
	// not running in between.
	askJitter = time.Millisecond
	// askTries is how often to repeat readings with such a pause.
	askTries = 4
)

// A bootClock is the time since boot, including sleep, without a system call for each
// reading: an acquire and its release read the clock six times. It uses the clocks that the
// kernel maps into the process. While a machine sleeps, its monotonic clock stops and its
// time of day does not, so a sleep changes their difference. Whenever that has changed, also
// because somebody has set the time of day, and at least every askEvery, bootClock asks the
// system.
type bootClock struct {
	read func() (wall, monotonic time.Duration)
	boot func() time.Duration
	last atomic.Pointer[bootReading]
}

// A bootReading is the result of asking the system.
type bootReading struct {
	asked time.Duration // monotonic
	drift time.Duration // wall less monotonic
	slept time.Duration // since boot less monotonic
}

func newBootClock(read func() (wall, monotonic time.Duration), boot func() time.Duration) *bootClock {
	c := &bootClock{read: read, boot: boot}
	c.ask(nil)
	return c
}

// now may be called from any goroutine. It never goes back by more than askJitter.
func (c *bootClock) now() time.Duration {
	wall, monotonic := c.read()
	last := c.last.Load()
	if monotonic-last.asked >= askEvery || (wall-monotonic-last.drift).Abs() > askJitter {
		last = c.ask(last)
		monotonic = last.asked
	}
	return monotonic + last.slept
}

func (c *bootClock) ask(last *bootReading) *bootReading {
	var next bootReading
	for range askTries {
		wall, monotonic := c.read()
		boot := c.boot()
		_, after := c.read()
		next = bootReading{asked: monotonic, drift: wall - monotonic, slept: boot - monotonic}
		if after-monotonic < askJitter {
			break
		}
	}
	if last != nil && (next.slept-last.slept).Abs() < askJitter {
		next.slept = last.slept // no sleep: the readings only were not simultaneous
	}
	c.last.Store(&next)
	return &next
}

// mappedClocks are the time of day and the monotonic time of the process.
func mappedClocks() func() (wall, monotonic time.Duration) {
	start := time.Now()
	return func() (wall, monotonic time.Duration) {
		now := time.Now()
		return time.Duration(now.UnixNano()), now.Sub(start)
	}
}
