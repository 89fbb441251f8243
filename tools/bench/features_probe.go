package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// errLacks means that an interface does not offer a feature.
var errLacks = errors.New("the interface lacks the feature")

// A probe is a running program from the directory probe, whose package comment has the protocol.
type probe struct {
	in  io.Writer
	out *bufio.Scanner
	pid int
	// servers are the processes that work for it, other than itself.
	servers bench.Processes
}

// startProbe starts a probe, which is killed when ctx ends.
func startProbe(ctx context.Context, environment []string, program string, args ...string) (*probe, error) {
	command := exec.CommandContext(ctx, program, args...)
	command.Env, command.Stderr = append(os.Environ(), environment...), os.Stderr
	in, err := command.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = command.Wait() })
	return &probe{in: in, out: bufio.NewScanner(out), pid: command.Process.Pid}, nil
}

// measure returns the figures of featureFigures, or errLacks.
func (p *probe) measure(f feature, d time.Duration) ([]float64, error) {
	state, err := p.ask(fmt.Sprintf("%s %d %f", f.name, f.size, d.Seconds()))
	if err != nil {
		return nil, err
	}
	if state == "lacks" {
		return nil, errLacks
	}
	began, before := time.Now(), p.servers.CPUTime()
	result, err := p.ask("start")
	took, servers := time.Since(began), p.servers.CPUTime()-before
	if err != nil {
		return nil, err
	}
	var count, own float64
	if _, err := fmt.Sscan(result, &count, &own); err != nil {
		return nil, fmt.Errorf("the probe printed %q: %w", result, err)
	}
	_, err = p.ask("stop")
	return []float64{count / took.Seconds(), 1000 * own / count, 1000 * (own + servers) / count}, err
}

func (p *probe) ask(line string) (string, error) {
	if _, err := fmt.Fprintln(p.in, line); err != nil || !p.out.Scan() {
		return "", errors.New("the probe has exited")
	}
	return p.out.Text(), nil
}

// crowd has the probe keep the locks busy that the crowded features use.
func (p *probe) crowd() error {
	for _, size := range []int{1, crowdSize} {
		if _, err := p.measure(feature{"crowd", size}, 0); err != nil {
			return err
		}
	}
	return nil
}
