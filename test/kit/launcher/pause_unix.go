//go:build unix

package launcher

import (
	"os"
	"syscall"

	"github.com/lockd-io/lockd/test/kit/pause"
)

// Pause stops the process and waits until all its threads have stopped. Signal with SIGCONT
// resumes it.
func (p *Process) Pause() error { return pauseAll(p) }

// Pause is like Process.Pause, for the node's latest process. The node must be running.
func (n *Node) Pause() error { return pauseAll(n.Latest()) }

// Pause pauses all nodes together, like Process.Pause. They must be running.
func (c Cluster) Pause() error {
	var all []*Process
	for _, n := range c {
		all = append(all, n.Latest())
	}
	return pauseAll(all...)
}

func pauseAll(all ...*Process) error {
	var processes []*os.Process
	for _, p := range all {
		p.paused.Store(true)
		processes = append(processes, p.Cmd.Process)
	}
	return pause.Processes(processes...)
}

func (p *Process) trackPause(s os.Signal) {
	if s == syscall.SIGSTOP || s == syscall.SIGCONT {
		p.paused.Store(s == syscall.SIGSTOP)
	}
}
