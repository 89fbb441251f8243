package bootclock

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// System returns the process's clock: the time since boot, including suspend. Processes on one host
// agree on it to about a millisecond. All clients in a process share one clock, because a clock
// that is rarely read needs a system call for every reading.
var System = sync.OnceValue(func() func() time.Duration {
	var first unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &first) != nil {
		return processClock()
	}
	return newBootClock(mappedClocks(), func() time.Duration {
		var now unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // it succeeded above
		return time.Duration(now.Nano())
	}).now
})
