package bootclock

import (
	"sync/atomic"
	"time"
)

const (
	// resyncInterval is the longest time between two system calls.
	resyncInterval = 50 * time.Millisecond
	// readJitter is how much two clock readings can differ because the process was descheduled in
	// between.
	readJitter = time.Millisecond
	// resyncTries is how often to repeat readings that such a pause has spoiled.
	resyncTries = 4
)

// A bootClock measures the time since boot, including suspend, without a system call per reading:
// an acquire and its release read the clock six times. It uses the clocks that the kernel maps into
// the process (vDSO). While the host is suspended, the monotonic clock stops and the wall clock
// does not, so a suspend changes their difference. bootClock makes the system call whenever that
// difference has changed, even if only because the wall clock was set, and at least every
// resyncInterval.
type bootClock struct {
	read func() (wall, monotonic time.Duration)
	boot func() time.Duration
	last atomic.Pointer[bootReading]
}

// A bootReading is the result of one system call.
type bootReading struct {
	asked time.Duration // monotonic
	drift time.Duration // wall minus monotonic
	slept time.Duration // time since boot minus monotonic
}

func newBootClock(read func() (wall, monotonic time.Duration), boot func() time.Duration) *bootClock {
	c := &bootClock{read: read, boot: boot}
	c.ask(nil)
	return c
}

// now is safe for concurrent use. It never goes back by more than readJitter.
func (c *bootClock) now() time.Duration {
	wall, monotonic := c.read()
	last := c.last.Load()
	if monotonic-last.asked >= resyncInterval || (wall-monotonic-last.drift).Abs() > readJitter {
		last = c.ask(last)
		monotonic = last.asked
	}
	return monotonic + last.slept
}

func (c *bootClock) ask(last *bootReading) *bootReading {
	var next bootReading
	for range resyncTries {
		wall, monotonic := c.read()
		boot := c.boot()
		_, after := c.read()
		next = bootReading{asked: monotonic, drift: wall - monotonic, slept: boot - monotonic}
		if after-monotonic < readJitter {
			break
		}
	}
	if last != nil && (next.slept-last.slept).Abs() < readJitter {
		next.slept = last.slept // no suspend: the readings were just not simultaneous
	}
	c.last.Store(&next)
	return &next
}

// mappedClocks returns the wall-clock time and the process's monotonic time.
func mappedClocks() func() (wall, monotonic time.Duration) {
	start := time.Now()
	return func() (wall, monotonic time.Duration) {
		now := time.Now()
		return time.Duration(now.UnixNano()), now.Sub(start)
	}
}
