package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"

	"github.com/lockd-io/lockd/test/kit/bench"
)

// A run is one measurement, with its own directory and child processes.
type run struct {
	*bench.Env
	ctx      context.Context
	dir      string
	children []*process
}

// row returns a contender that calls measure with a new run each time.
func row(e *bench.Env, name string, measure func(*run) ([]float64, error)) bench.Contender {
	return bench.Contender{Name: name, Measure: func(ctx context.Context) ([]float64, error) {
		dir, err := os.MkdirTemp(e.Dir, "run-")
		if err != nil {
			return nil, err
		}
		r := &run{Env: e, ctx: ctx, dir: dir}
		figures, err := measure(r)
		return figures, errors.Join(err, stop(r.children), os.RemoveAll(dir))
	}}
}

// A process is a child. It prints "ready", proceeds on each line of input, and exits at EOF.
type process struct {
	*exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

// spawn starts this program in a role, and waits until the child is ready.
func (r *run) spawn(role, name string, n int) (*process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return r.start(self, role, r.dir, name, strconv.Itoa(n))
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
	return awaitParent()
}

func awaitParent() bool {
	_, err := os.Stdin.Read(make([]byte, 1))
	return err == nil
}
