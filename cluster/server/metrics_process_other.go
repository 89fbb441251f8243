//go:build !unix

package server

import "time"

// cpuTime is not needed where a node cannot run.
func cpuTime() (used time.Duration, known bool) { return 0, false }
