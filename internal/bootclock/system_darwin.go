package bootclock

import (
	"time"

	"golang.org/x/sys/unix"
)

// System returns the time since boot, on which all processes agree. Unlike the runtime's monotonic
// time, it includes suspend.
func System() func() time.Duration {
	return func() time.Duration {
		var now unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // always supported
		return time.Duration(now.Nano())
	}
}
