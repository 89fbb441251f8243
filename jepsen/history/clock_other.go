//go:build !linux

package history

import "time"

// HostClock returns the wall-clock time in nanoseconds. All processes on the host share this
// clock. It must not be set during a run.
func HostClock() int64 { return time.Now().UnixNano() }
