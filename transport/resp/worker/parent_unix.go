//go:build unix && !linux

package worker

import (
	"os"
	"time"
)

// awaitExit blocks until the parent process exits, which reparents this one.
func awaitExit(parent int) {
	for os.Getppid() == parent {
		time.Sleep(time.Second)
	}
}
