//go:build !windows

package top

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// continueTimeout limits the wait for SIGCONT. Without job control, the process is never stopped.
const continueTimeout = 500 * time.Millisecond

// pause handles Ctrl-Z: it returns the terminal to the shell until the job is resumed.
func (s *screen) pause() {
	if s.Suspend() != nil {
		return
	}
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	defer signal.Stop(continued)
	_ = syscall.Kill(0, syscall.SIGTSTP) // the whole pipeline
	select {
	case <-continued:
	case <-time.After(continueTimeout):
	}
	_ = s.Resume() // if the terminal is gone, a signal follows
}
