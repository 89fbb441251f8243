//go:build !linux

package worker

import (
	"os"
	"time"
)

// enterSandbox has no sandbox on this platform. It only makes the process exit with the node, even
// during an infinite loop. The node still enforces time limits.
func enterSandbox() (warning string) {
	node := os.Getppid()
	go func() {
		awaitExit(node)
		os.Exit(1)
	}()
	return ""
}

var started = time.Now()

// cpuTime returns the elapsed time since startup, because CPU time is unavailable on this platform.
func cpuTime() time.Duration { return time.Since(started) }
