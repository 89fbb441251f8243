//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

// fsyncFaults use strace to make a process's fsyncs fail.
func fsyncFaults() []Fault {
	return []Fault{
		fsyncFault("fsync-failure", "error=EIO", randomNode, func(r *Rig, nodes []*Node) error {
			for _, n := range nodes { // it should have exited already
				n.stop(syscall.SIGTERM, stopTimeout)
			}
			return r.Start()
		}),
	}
}

// fsyncFault changes the result of every fsync and fdatasync until it is undone.
func fsyncFault(name, inject string, who selector, then func(*Rig, []*Node) error) Fault {
	const calls = "fsync,fdatasync"
	begin := func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
		nodes := who(ctx, r, rng)
		if !anyUp(nodes...) {
			return nil, "", errCannotAct
		}
		var tracers []*exec.Cmd
		undo := func() error {
			for _, cmd := range tracers {
				_ = cmd.Process.Signal(syscall.SIGTERM) // it detaches from the process
				_ = cmd.Wait()
			}
			return then(r, nodes)
		}
		for _, n := range nodes {
			pid := n.pid()
			if pid == 0 {
				continue
			}
			cmd := exec.Command("strace", "-f", "-qq", "-o", os.DevNull, "-e", "trace="+calls, "-e", "inject="+calls+":"+inject,
				"-p", strconv.Itoa(pid))
			if err := cmd.Start(); err != nil {
				return nil, "", fmt.Errorf("%w (%w)", err, undo())
			}
			tracers = append(tracers, cmd)
		}
		return undo, idsOf(nodes), nil
	}
	return Fault{Name: name, target: targetDisk, root: true, commands: []string{"strace"}, probe: canTrace, begin: begin}
}

// canTrace returns an error if this host does not allow tracing other processes.
func canTrace(*Rig) error {
	sleep := exec.Command("sleep", "60")
	if err := sleep.Start(); err != nil {
		return err
	}
	defer func() {
		_ = sleep.Process.Kill()
		_ = sleep.Wait()
	}()
	// strace runs until its tracee exits, or exits immediately if tracing is denied.
	cmd := exec.Command("timeout", "1", "strace", "-qq", "-o", os.DevNull, "-p", strconv.Itoa(sleep.Process.Pid))
	var exit *exec.ExitError
	out, err := cmd.CombinedOutput()
	if errors.As(err, &exit) && exit.ExitCode() == 124 { // it was still tracing
		return nil
	}
	return fmt.Errorf("strace: %w: %s", err, out)
}
