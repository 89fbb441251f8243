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

// A helper runs during this package's initialization, and never reaches main. That spares it the
// initialization of most of the program's 300 packages, which is most of a killer's CPU time.
// Go initializes the packages whose imports are ready in the order of their paths, so an import
// that sorts late, such as path/filepath, would put all of protobuf first.
func init() {
	switch {
	case len(os.Args) == 3 && os.Args[0] == killerName:
		runKiller()
	case len(os.Args) == 1 && os.Args[0] == copierName:
		runCopier()
	default:
		return
	}
	syscall.Exit(0) // in a build with -cover, os.Exit would add a warning to the copier's output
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
