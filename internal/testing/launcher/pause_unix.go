//go:build unix

package launcher

import (
	"os"
	"syscall"
)

func (p *Process) trackPause(s os.Signal) {
	if s == syscall.SIGSTOP || s == syscall.SIGCONT {
		p.paused.Store(s == syscall.SIGSTOP)
	}
}
