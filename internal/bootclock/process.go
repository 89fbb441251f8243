// Package bootclock reads the clocks on which leases are measured: for a client the time since
// boot, so that a process whose host was suspended notices that its leases have expired, and for a
// leader a clock that is never slewed.
package bootclock

import "time"

// processClock is the runtime's monotonic time. On some systems it stops while the host is
// suspended; there, only fencing tokens protect the resource after a resume.
func processClock() func() time.Duration {
	start := time.Now()
	return func() time.Duration { return time.Since(start) }
}
