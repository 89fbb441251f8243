//go:build !linux && !darwin

package bootclock

import "time"

// System returns the clock of this process: the runtime's monotonic time.
func System() func() time.Duration { return processClock() }
