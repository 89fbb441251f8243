package main

import (
	"os"
	"os/exec"
	"runtime"
	"syscall"
)

// startChild starts a process that can stop itself. It gets no signals from the terminal, and is
// killed if this process exits, because it might be stopped then.
func startChild(cmd *exec.Cmd) error {
	runtime.LockOSThread() // Pdeathsig is sent when the thread exits, so only this goroutine may end it
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	return cmd.Start()
}

// stopSelf stops this process, and returns once it has been resumed. If another thread got the
// signal, the caller would keep running for a moment.
func stopSelf() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = syscall.Tgkill(os.Getpid(), syscall.Gettid(), syscall.SIGSTOP)
}

// resume continues a process if it is stopped.
func resume(p *os.Process) { _ = p.Signal(syscall.SIGCONT) }
