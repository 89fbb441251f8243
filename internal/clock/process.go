// Package clock reads the time since boot. A process that was asleep with its machine must notice
// that its locks have expired.
package clock

import "time"

// processClock is the runtime's monotonic time. On some systems it stops while the machine
// sleeps: there, after a sleep, only fencing tokens protect the resource.
func processClock() func() time.Duration {
	start := time.Now()
	return func() time.Duration { return time.Since(start) }
}
