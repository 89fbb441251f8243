//go:build linux

package local_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// A stepTrial runs a process that sends itself a signal at one of its passes of a step.
type stepTrial struct {
	binary string
	role   string // "" for workInSteps
	dir    string
	step   int
	pass   int
	full   bool // it replaces logs only when they are full
	signal syscall.Signal
	while  func() error // is called while the process is stopped
}

// run reports whether the process reached the step, and returns its grant's token, if any.
func (s *stepTrial) run() (reached bool, last uint64, err error) {
	c := exec.Command(s.binary)
	c.Env = append(os.Environ(), roleVar+"="+cmp.Or(s.role, "steps")+" "+s.dir,
		fmt.Sprintf("LOCAL_TEST_STEP=%d %d %d", s.step, s.pass, s.signal))
	if s.full {
		c.Env = append(c.Env, "LOCAL_TEST_FULL=yes")
	}
	var out, problems bytes.Buffer
	c.Stdout, c.Stderr = &out, &problems
	if err := c.Start(); err != nil {
		return false, 0, err
	}
	if s.signal == unix.SIGSTOP {
		var info unix.Siginfo
		err := unix.Waitid(unix.P_PID, c.Process.Pid, &info, unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
		reached = info.Code == cldStopped
		if err == nil && reached {
			err = s.while()
		}
		if err := errors.Join(err, c.Process.Signal(unix.SIGCONT), c.Wait()); err != nil && reached {
			return reached, 0, fmt.Errorf("%w: %s", err, &problems)
		}
	} else if err = c.Wait(); err != nil {
		status := c.ProcessState.Sys().(syscall.WaitStatus)
		reached = status.Signaled() && status.Signal() == s.signal
		if !reached {
			return false, 0, fmt.Errorf("%w: %s", err, &problems)
		}
	}
	last, _ = strconv.ParseUint(strings.TrimSpace(out.String()), 10, 64)
	return reached, last, nil
}

// cldStopped is the code of a process that was stopped by a signal.
const cldStopped = 5

// A process may die or be paused between any two statements. After its death its locks are free,
// other locks are not, and tokens keep increasing. While it is paused, other processes' calls still
// return. Without -thorough, the test tries one step in 32, or in 64 with -short.
func TestKilledAtEachStep(t *testing.T) {
	kit.Large(t)
	binary, steps := buildSteps(t, "", stepped)
	stride := kit.Size(32, 64)
	if *thorough {
		stride = 1
	}
	next := make(chan int)
	reached := make([]bool, len(steps))
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			dir := t.TempDir()
			client, err := lockapi.New(open(t, dir), lockapi.Options{})
			if err != nil {
				t.Error(err)
				return
			}
			defer client.Close(t.Context())
			kept, err := client.Mutex("kept").Acquire(t.Context())
			if err != nil {
				t.Error(err)
				return
			}
			while := func() error { return endsInTime(t.Context(), client) }
			for step := range next {
				later, left := 2+step%40*10, t.TempDir()
				holder := stepTrial{binary: binary, dir: left, step: 0, pass: passOfHolder, signal: unix.SIGKILL}
				if _, _, err := holder.run(); err != nil {
					t.Error(err)
				}
				for _, s := range []*stepTrial{
					{binary: binary, dir: t.TempDir(), step: step, pass: 1, signal: unix.SIGKILL},
					{binary: binary, dir: dir, step: step, pass: later, signal: unix.SIGKILL},
					{binary: binary, dir: dir, step: step, pass: later, signal: unix.SIGSTOP, while: while},
					{binary: binary, dir: left, step: step, pass: 1, signal: unix.SIGKILL, full: true}, // finds what the holder left
				} {
					hit, last, err := s.run()
					if err == nil {
						err = usable(t.Context(), client, s.dir, dir, last)
					}
					if err != nil || !kept.Valid() {
						t.Errorf("%v at %s, pass %d: %v; the other lock is held: %v", s.signal, steps[step], s.pass, err, kept.Valid())
					}
					reached[step] = reached[step] || hit
				}
			}
		})
	}
	for step := 0; step < len(steps); step += stride {
		next <- step
	}
	close(next)
	all.Wait()
	var never []string
	for step := 0; step < len(steps); step += stride {
		if !reached[step] {
			never = append(never, steps[step])
		}
	}
	tried := (len(steps) + stride - 1) / stride
	t.Logf("%d steps of %d; these were not reached: %v", tried, len(steps), never)
	if len(never) > tried/2 { // nearly all of the rest handle errors that do not occur here
		t.Errorf("only %d of %d steps were reached", tried-len(never), tried)
	}
}

// passOfHolder is a pass of step 0 at which a process holds x.
const passOfHolder = 9

// endsInTime uses a lock while another process is stopped, perhaps with the order lock.
func endsInTime(ctx context.Context, client *lockapi.Client) error {
	within, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
	defer cancel()
	g, err := client.Mutex("z").Acquire(within)
	switch {
	case err == nil:
		return g.Release(ctx)
	case within.Err() == nil:
		return err
	}
	return nil
}

// usable takes the locks of a process that has died.
func usable(ctx context.Context, client *lockapi.Client, dir, long string, last uint64) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if dir != long {
		var err error
		if client, err = lockapi.Open(ctx, "local://"+dir, lockapi.Options{}); err != nil {
			return err
		}
		defer client.Close(ctx)
	}
	g, err := client.All(lockapi.Exclusive("x"), lockapi.Exclusive("y")).Acquire(ctx)
	if err != nil {
		return err
	}
	if uint64(g.Token) <= last {
		return fmt.Errorf("token %d after %d", g.Token, last)
	}
	return g.Release(ctx)
}
