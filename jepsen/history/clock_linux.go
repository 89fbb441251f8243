package history

import "golang.org/x/sys/unix"

// HostClock returns the nanoseconds since boot. All processes on the host share this clock. It
// keeps running while a process is stopped, and cannot be set.
func HostClock() int64 {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err != nil {
		panic("history: reading CLOCK_BOOTTIME: " + err.Error())
	}
	return now.Nano()
}
