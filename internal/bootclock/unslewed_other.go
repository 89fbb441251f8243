//go:build !linux

package bootclock

import "time"

// Unslewed returns the runtime's monotonic time, starting at 0. No time daemon changes its rate on
// macOS and Windows, but one can on the BSDs.
func Unslewed() func() time.Duration { return processClock() }
