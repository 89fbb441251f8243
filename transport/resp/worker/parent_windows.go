package worker

import "os"

// awaitExit blocks until the parent process exits. On Windows, os.Getppid never changes.
func awaitExit(parent int) {
	if p, err := os.FindProcess(parent); err == nil {
		_, _ = p.Wait()
	}
}
