//go:build unix

package child

import (
	"errors"
	"os"
	"syscall"
)

// A helper is a process of this program that can outlive the runner: the killer, or the copier of
// PassOn. Its first argument says which.

const copierName = "lockd-output"

// IsHelper reports whether this process was started as a helper. If so, main must call RunHelper
// and return.
func IsHelper() bool {
	return len(os.Args) == 3 && os.Args[0] == killerName || len(os.Args) == 1 && os.Args[0] == copierName
}

// RunHelper runs the helper until its work is done.
func RunHelper() {
	if os.Args[0] == killerName {
		runKiller()
		return
	}
	runCopier()
}

// startHelper starts a helper in its own session, so that signals to the runner's group or from its
// terminal do not reach it.
func startHelper(args []string, in, out *os.File) (*os.Process, error) {
	path, err := ownPath()
	if err != nil {
		return nil, err
	}
	return os.StartProcess(path, args, &os.ProcAttr{
		// A Go program needs all three to start, and /dev/null might not exist.
		Dir: "/", Env: []string{}, Files: []*os.File{in, out, out}, Sys: &syscall.SysProcAttr{Setsid: true},
	})
}

// PassOn starts a process that copies from a pipe until its last writer has closed it, even after
// this process has exited. It must not be called while Run is in progress.
func PassOn(to, from *os.File) error {
	copier, err := startHelper([]string{copierName}, from, to)
	if err != nil {
		return err
	}
	return copier.Release()
}

func runCopier() {
	buffer := make([]byte, 32<<10)
	for {
		n, err := os.Stdin.Read(buffer)
		// After a full disk or a hangup, closing the pipe would kill the writer.
		if _, failed := os.Stdout.Write(buffer[:n]); err != nil || errors.Is(failed, syscall.EPIPE) {
			return
		}
	}
}
