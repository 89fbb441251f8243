package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// queueWaiters queues processes behind one holder. It prints the cores that they use while they
// wait, and the seconds from the release until all have run true.
func queueWaiters(ctx context.Context, e *bench.Env) error {
	count := e.Flags.Int("waiters", 0, "number of waiting processes")
	e.Dir = "/dev/shm" // in memory, like /run
	if err := e.Parse(0, "nothing"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute+2*e.Duration)
	defer cancel()
	lock := shellLock{lockd: e.Lockd, path: e.Dir + "/lock"}
	holder := lock.command(ctx, "cat")
	release, err := holder.StdinPipe()
	if err != nil {
		return err
	}
	var all []*launcher.Process
	var pids bench.Processes
	for command := holder; len(all) <= *count; command = lock.command(ctx, "true") {
		p, err := launcher.Start(command)
		if err != nil {
			return err
		}
		defer p.Kill()
		all, pids = append(all, p), append(pids, p.PID())
		if command == holder || len(all) > *count {
			if err := lock.awaitWaiters(ctx, len(all)-1); err != nil {
				return fmt.Errorf("%w: %s", err, p.Output())
			}
		}
	}
	waiters := pids[1:]
	wait.For(ctx, nil, e.Duration/2) // the waiters settle
	used, began := waiters.CPUTime(), time.Now()
	wait.For(ctx, nil, e.Duration)
	cores := (waiters.CPUTime() - used) / time.Since(began).Seconds()
	began = time.Now()
	if err := release.Close(); err != nil {
		return err
	}
	for _, p := range all {
		<-p.Exited()
		if !p.Cmd.ProcessState.Success() {
			return fmt.Errorf("%s: %s: %s", p.Cmd, p.Cmd.ProcessState, p.Output())
		}
	}
	return json.NewEncoder(os.Stdout).Encode([]float64{cores, time.Since(began).Seconds()})
}

// A shellLock is a host-local lock for lockd run or, if lockd is "", for flock(1).
type shellLock struct{ lockd, path string }

// command returns a command that runs program under the lock.
func (l shellLock) command(ctx context.Context, program string) *exec.Cmd {
	if l.lockd == "" {
		return exec.CommandContext(ctx, "flock", l.path, program)
	}
	return exec.CommandContext(ctx, l.lockd, "run", "--backend", "local://"+l.path, "x", "--", program)
}

// awaitWaiters waits until the lock has a holder and n waiters.
func (l shellLock) awaitWaiters(ctx context.Context, n int) error {
	return bench.Retry(ctx, func(ctx context.Context) error {
		got, err := l.waiters(ctx)
		if err == nil && got < n {
			err = fmt.Errorf("%d waiters instead of %d", got, n)
		}
		return err
	})
}

// waiters returns the number of waiters. For a free lock, it returns -1 or an error.
func (l shellLock) waiters(ctx context.Context) (int, error) {
	if l.lockd == "" {
		var file unix.Stat_t
		if err := unix.Stat(l.path, &file); err != nil {
			return 0, err
		}
		locks, err := os.ReadFile("/proc/locks")
		id := fmt.Sprintf(" %02x:%02x:%d ", unix.Major(file.Dev), unix.Minor(file.Dev), file.Ino)
		return strings.Count(string(locks), id) - 1, err
	}
	out, err := outputOf(ctx, l.lockd, "ls", "--backend", "local://"+l.path, "--json", "x")
	if err != nil {
		return 0, err
	}
	var lock struct {
		Waiters int `json:"waiter_count"`
	}
	err = json.Unmarshal([]byte(out), &lock)
	return lock.Waiters, err
}
