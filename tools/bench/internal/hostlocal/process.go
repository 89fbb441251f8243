package hostlocal

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// A run is one measurement, with its own directory and child processes.
type run struct {
	*bench.Env
	ctx      context.Context
	dir      string
	children []*process
}

// contender returns a row of a table, in which n processes contend for one kind of lock.
func contender(e *bench.Env, name, kind string, n int) bench.Contender {
	return bench.Contender{Name: name, Measure: func(ctx context.Context) ([]float64, error) {
		dir, err := os.MkdirTemp(e.Dir, "run-")
		if err != nil {
			return nil, err
		}
		r := &run{Env: e, ctx: ctx, dir: dir}
		figures, err := r.contest(kind, n)
		return figures, errors.Join(err, stop(r.children), os.RemoveAll(dir))
	}}
}

// A process is a child. It prints "ready", and then starts on a line of input, or exits at EOF.
type process struct {
	*exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

// spawn starts a worker, and waits until it is ready.
func (r *run) spawn(kind string, slot int) (*process, error) {
	if adapters[kind] == nil {
		return r.start(filepath.Join(r.Dir, "locks"), kind, r.dir, strconv.Itoa(slot))
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return r.start(self, "local-worker", "-kind", kind, "-dir", r.dir, "-slot", strconv.Itoa(slot))
}

func (r *run) start(program string, args ...string) (p *process, err error) {
	p = &process{Cmd: exec.CommandContext(r.ctx, program, args...)}
	p.Stderr = os.Stderr
	if p.in, err = p.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := p.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.out = bufio.NewReader(out)
	if err := p.Start(); err != nil {
		return nil, err
	}
	r.children = append(r.children, p)
	if line, err := p.out.ReadString('\n'); line != "ready\n" {
		return nil, errors.Join(fmt.Errorf("%s is not ready: %q", args, line), err)
	}
	return p, nil
}

// proceed sends each process a line. If one has died, stop reports that.
func proceed(all ...*process) {
	for _, p := range all {
		_, _ = io.WriteString(p.in, "\n")
	}
}

// stop closes the input of each process that is still running, and waits for it to exit.
func stop(all []*process) (failed error) {
	for _, p := range all {
		if p.ProcessState != nil {
			continue
		}
		_ = p.in.Close()
		if err := p.Wait(); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", p.Args, err))
		}
	}
	return failed
}

func pids(all []*process) (ids bench.Processes) {
	for _, p := range all {
		ids = append(ids, p.Process.Pid)
	}
	return ids
}

// ready is the child's side of the handshake. It returns false if the parent has closed its input.
func ready() bool {
	fmt.Println("ready")
	_, err := os.Stdin.Read(make([]byte, 1))
	return err == nil
}
