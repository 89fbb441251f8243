package launcher

import (
	"os"
	"os/exec"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/test/kit/logbuffer"
)

// outputTimeout is how long to keep reading the output of a process that has exited. A surviving
// child can hold the pipes open indefinitely.
const outputTimeout = time.Second

// A Process is a started program. It is safe for concurrent use.
type Process struct {
	Cmd *exec.Cmd
	// Stdout and Stderr capture the streams for which Cmd had no writer.
	Stdout, Stderr logbuffer.Buffer

	exited chan struct{}
	paused atomic.Bool
	killed atomic.Bool
}

// Start starts a command. The caller must end it.
func Start(cmd *exec.Cmd) (*Process, error) { return start(cmd, func() {}) }

func start(cmd *exec.Cmd, atExit func()) (*Process, error) {
	p := &Process{Cmd: cmd, exited: make(chan struct{})}
	if cmd.Stdout == nil {
		cmd.Stdout = &p.Stdout
	}
	if cmd.Stderr == nil {
		cmd.Stderr = &p.Stderr
	}
	cmd.WaitDelay = outputTimeout
	if err := cmd.Start(); err != nil {
		atExit()
		return nil, err
	}
	go func() {
		defer close(p.exited)
		_ = cmd.Wait() // ProcessState has the outcome
		atExit()
	}()
	return p, nil
}

// PID returns the process ID.
func (p *Process) PID() int { return p.Cmd.Process.Pid }

// Output returns the captured standard output, followed by the captured standard error.
func (p *Process) Output() string { return p.Stdout.String() + p.Stderr.String() }

// Exited returns a channel that is closed once the process has exited and its output is complete.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Running reports whether the process exists, paused or not.
func (p *Process) Running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// Signal sends a signal, unless the process has exited. It does not wait for the effect, so a
// caller that needs the process to be stopped must use Pause instead of SIGSTOP.
func (p *Process) Signal(s os.Signal) {
	p.trackPause(s)
	_ = p.Cmd.Process.Signal(s)
}

// Paused reports whether Pause or Signal has paused the process.
func (p *Process) Paused() bool { return p.paused.Load() }

// Kill sends SIGKILL and waits for the process to exit.
func (p *Process) Kill() {
	p.killed.Store(true)
	p.Signal(os.Kill)
	<-p.exited
}

// Killed reports whether Kill was called. It is true before the process's connections break.
func (p *Process) Killed() bool { return p.killed.Load() }
