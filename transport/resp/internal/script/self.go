package script

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"sync"

	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
)

// environment makes the worker use one CPU, collect garbage rarely, and crash tersely.
var environment = []string{"GOMAXPROCS=1", "GOGC=800", "GOMEMLIMIT=64MiB", "GOTRACEBACK=none"}

// Self re-executes this program as a worker. The main function must call worker.Main first.
func Self() (*Process, error) {
	if os.Args[0] == frame.WorkerName { // it would re-execute itself endlessly
		return nil, errors.New("this program's main function does not call worker.Main() first")
	}
	path, err := ownPath()
	if err != nil {
		return nil, err
	}
	toWorker, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer toWorker.Close()
	out, fromWorker, err := os.Pipe()
	if err != nil {
		_ = in.Close()
		return nil, err
	}
	defer fromWorker.Close()
	stderr := new(firstLine)
	command := &exec.Cmd{
		Path: path, Args: []string{frame.WorkerName}, Env: environment, Dir: os.TempDir(), Stdin: toWorker,
		Stdout: fromWorker, Stderr: stderr, SysProcAttr: attributes(),
	}
	exited := make(chan error, 1)
	if err := launch(command, exited); err != nil {
		return nil, errors.Join(err, in.Close(), out.Close())
	}
	return &Process{
		In: in, Out: out,
		Kill: func() { _ = command.Process.Kill() },
		Wait: func() Exit {
			err := <-exited
			_ = out.Close()
			return exitOf(command.ProcessState, err, stderr)
		},
		Usage: func() Usage { return usageOf(command.Process.Pid) },
	}, nil
}

func exitOf(state *os.ProcessState, err error, stderr *firstLine) Exit {
	e := Exit{Reason: stderr.String()}
	if state != nil {
		e.Crashed = state.Exited() && !state.Success() // otherwise a signal killed it
	}
	if e.Reason == "" && err != nil {
		e.Reason = err.Error()
	}
	return e
}

// firstLine is an io.Writer that keeps only the start of its first line.
type firstLine struct {
	mu   sync.Mutex
	text string // guarded by mu
}

// lineMax is the approximate number of bytes that firstLine keeps.
const lineMax = 200

// Write implements io.Writer.
func (f *firstLine) Write(b []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !strings.Contains(f.text, "\n") && len(f.text) < lineMax {
		f.text += string(b[:min(len(b), lineMax)])
	}
	return len(b), nil
}

// String returns the line.
func (f *firstLine) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	line, _, _ := strings.Cut(f.text, "\n")
	return strings.TrimSpace(strings.ToValidUTF8(line, "?"))
}
