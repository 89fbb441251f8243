package clock

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// System returns the clock of this process: the time since boot, including the time in which the
// machine slept. Processes of one machine agree on it, to about a millisecond. All clients of the
// process share one clock: if each had its own and read it rarely, every reading would need a system
// call.
var System = sync.OnceValue(func() func() time.Duration {
	var first unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &first) != nil {
		return processClock()
	}
	return newBootClock(mappedClocks(), func() time.Duration {
		var now unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // it has worked above
		return time.Duration(now.Nano())
	}).now
})
