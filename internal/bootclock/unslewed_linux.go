package bootclock

import (
	"time"

	"golang.org/x/sys/unix"
)

// Unslewed returns a monotonic clock whose rate no time daemon changes, starting at 0. Unlike
// System, it can stop while the host is suspended, so it suits a leader, but no client. Each
// reading is a system call.
func Unslewed() func() time.Duration {
	var start unix.Timespec
	//fault:leader-clock-slewed true
	if unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &start) != nil {
		return processClock()
	}
	return func() time.Duration {
		var now unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &now) // it succeeded above
		return time.Duration(now.Nano() - start.Nano())
	}
}
