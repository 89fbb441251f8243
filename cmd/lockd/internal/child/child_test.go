package child

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

// runnerVar holds a shell script that the test binary runs under a grant, so that tests can kill a
// runner or give it a terminal. validVar is the grant's validity. If renewedVar is set, the grant
// is renewed unless the runner is stopped.
const runnerVar, validVar, renewedVar = "CHILD_TEST_SCRIPT", "CHILD_TEST_VALID", "CHILD_TEST_RENEWED"

// warningVar names a file for that runner's latest warning, which it also prints.
const warningVar = "CHILD_TEST_WARNING"

func TestMain(m *testing.M) {
	if script := os.Getenv(runnerVar); script != "" {
		os.Exit(runScript(script))
	}
	kit.RestoreSignals()
	leaktest.Main(m, goleak.IgnoreCurrent())
}

// markOf returns the mark that a runner's commands carry.
func markOf(runner int) string { return fmt.Sprintf("CHILD_TEST_OF=%d.", runner) }

// runScript does what lockd run does once it has its grant.
func runScript(script string) int {
	valid := time.Hour
	if d, err := time.ParseDuration(os.Getenv(validVar)); err == nil {
		valid = d
	}
	signals := make(chan os.Signal, 8)
	Notify(signals)
	c := shell(script)
	c.Signals, c.LeaseGrace = signals, min(c.LeaseGrace, valid/4)
	c.Grace = time.Second
	c.Warn = func(text string) {
		fmt.Fprintln(os.Stderr, text)
		_ = os.WriteFile(os.Getenv(warningVar), []byte(text), 0o600) // most tests name no file
	}
	c.Mark = markOf(os.Getpid())
	c.Env = append(c.Env, c.Mark)
	g := newGrant(valid)
	if os.Getenv(renewedVar) != "" {
		go func() {
			// Never renew an expired grant, even if this process is stopped between the check and
			// the renewal.
			for now := time.Now(); now.Before(g.ValidUntil()); now = time.Now() {
				g.until.Store(now.Add(valid).UnixNano())
				time.Sleep(valid / 20)
			}
		}()
	}
	result, err := Run(g, c)
	switch {
	case err != nil:
		panic(err)
	case result.Lost:
		return lostCode
	case result.Signal != 0:
		ExitBySignal(result.Signal, result.FromTerminal)
	}
	return result.Code
}

// lostCode is the exit code of a runner that has lost its grant.
const lostCode = 74

// A grant is a fake whose validity the test controls.
type grant struct {
	until  atomic.Int64 // Unix nanoseconds
	ctx    context.Context
	cancel context.CancelFunc
}

func newGrant(d time.Duration) *grant {
	g := &grant{}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.renew(d)
	return g
}

func (g *grant) renew(d time.Duration) { g.until.Store(time.Now().Add(d).UnixNano()) }
func (g *grant) ValidUntil() time.Time { return time.Unix(0, g.until.Load()) }
func (g *grant) Done() <-chan struct{} { return g.ctx.Done() }
func (g *grant) Err() error            { return g.ctx.Err() }

func shell(script string) Command {
	return Command{
		Path: "/bin/sh", Args: []string{"sh", "-c", script}, Env: os.Environ(),
		Files: [3]*os.File{os.Stdin, os.Stdout, os.Stderr}, Grace: time.Minute, LeaseGrace: time.Second,
	}
}

// outputOf gives the command a pipe for its output and reads lines from it.
func outputOf(t *testing.T, c *Command) *bufio.Scanner {
	t.Helper()
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { r.Close(); w.Close() })
	c.Files[1] = w
	return bufio.NewScanner(r)
}

func readLine(t *testing.T, s *bufio.Scanner) string {
	t.Helper()
	if !s.Scan() {
		t.Fatalf("no line: %v", s.Err())
	}
	return s.Text()
}

// At its time limit, the command and its descendants get SIGTERM, and then SIGKILL.
func TestLimit(t *testing.T) {
	for script, want := range map[string]Result{
		"sleep 600":                            {Code: 143, Signaled: true, TimedOut: true},
		"trap '' TERM; sleep 600":              {Code: 137, Signaled: true, TimedOut: true, Forced: true},
		"trap 'exit 0' TERM; sleep 600 & wait": {TimedOut: true},
	} {
		c := shell(script)
		c.Limit, c.Grace = 300*time.Millisecond, time.Minute
		if want.Code == 137 {
			c.Grace = time.Millisecond
		}
		// On a busy host, the limit can come before the trap.
		result, err := Run(newGrant(time.Hour), c)
		if err != nil || result != want && (result.Code != 143 || !result.TimedOut) {
			t.Errorf("%s: got %+v, %v; want %+v, or the end of a time limit", script, result, err, want)
		}
	}
}

func TestCodes(t *testing.T) {
	for script, want := range map[string]int{"exit 0": 0, "exit 3": 3, "kill -KILL $$": 137, "kill -TERM $$": 143} {
		result, err := Run(newGrant(time.Hour), shell(script))
		if err != nil || result != (Result{Code: want, Signaled: want > 128}) {
			t.Errorf("%s: got %+v, %v; want code %d", script, result, err, want)
		}
	}
}

func TestNotStarted(t *testing.T) {
	c := shell("")
	c.Path = filepath.Join(t.TempDir(), "absent")
	if _, err := Run(newGrant(time.Hour), c); !os.IsNotExist(err) {
		t.Errorf("error %v", err)
	}
}

// startRun runs the command in the background.
func startRun(t *testing.T, g Grant, c Command) <-chan Result {
	t.Helper()
	done := make(chan Result, 1)
	failure := make(chan error, 1) // Run can outlast a failed test, and must not report to it then
	t.Cleanup(func() {
		if len(failure) > 0 {
			assert.NoError(t, <-failure)
		}
	})
	go func() {
		result, err := Run(g, c)
		failure <- err
		done <- result
	}()
	return done
}

// testTimeout is longer than any wait in these tests.
const testTimeout = 50 * time.Second

func awaitEnd(t *testing.T, done <-chan Result) Result {
	t.Helper()
	select {
	case result := <-done:
		return result
	case <-time.After(testTimeout):
		t.Fatal("the command still runs")
		return Result{}
	}
}

// SIGTERM is sent while the grant is still valid, so that the command can exit in time.
func TestSIGTERMBeforeValidityEnds(t *testing.T) {
	g := newGrant(time.Hour)
	c := shell(`trap 'echo told; exit 5' TERM; echo up; while :; do sleep 0.01; done`)
	c.LeaseGrace = 30 * time.Minute
	out := outputOf(t, &c)
	done := startRun(t, g, c)
	readLine(t, out)
	g.renew(20 * time.Minute) // as if renewals had failed for 40 minutes
	if got := readLine(t, out); got != "told" {
		t.Errorf("the command said %q", got)
	}
	if result := awaitEnd(t, done); result != (Result{Code: 5, Forced: true, Lost: true}) {
		t.Errorf("got %+v; want code 5, and a lost lock", result)
	}
}

// A command that ignores SIGTERM is killed, along with its children, when the grant expires.
func TestSIGKILLAtEndOfValidity(t *testing.T) {
	g := newGrant(time.Hour)
	c := shell(`trap '' TERM; sleep 60 & echo $!; while :; do sleep 1; done`)
	out := outputOf(t, &c)
	done := startRun(t, g, c)
	grandchild := readLine(t, out)
	g.renew(100 * time.Millisecond)
	if result := awaitEnd(t, done); result.Code != 137 || !result.Lost {
		t.Errorf("got %+v; want SIGKILL, and a lost lock", result)
	}
	awaitDeath(t, grandchild)
}

// If the grant expired during a pause, SIGTERM is skipped: another client might already hold the
// lock.
func TestImmediateSIGKILLAfterExpiry(t *testing.T) {
	g := newGrant(time.Hour)
	c := shell(`trap 'echo told' TERM; echo up; while :; do sleep 0.01; done`)
	out := outputOf(t, &c)
	done := startRun(t, g, c)
	readLine(t, out)
	g.renew(-time.Millisecond)
	if result := awaitEnd(t, done); result != (Result{Code: 137, Signaled: true, Lost: true}) {
		t.Errorf("got %+v; want SIGKILL, and a lost lock", result)
	}
	c.Files[1].Close()
	if out.Scan() {
		t.Errorf("the command said %q", out.Text())
	}
}

// A lost grant counts as expired, whatever the clock says.
func TestSIGKILLWhenGrantIsLost(t *testing.T) {
	g := newGrant(time.Hour)
	c := shell(`echo up; while :; do sleep 0.01; done`)
	out := outputOf(t, &c)
	done := startRun(t, g, c)
	readLine(t, out)
	g.cancel()
	if result := awaitEnd(t, done); result != (Result{Code: 137, Signaled: true, Lost: true}) {
		t.Errorf("got %+v; want SIGKILL, and a lost lock", result)
	}
}

// The background processes of a command that got SIGTERM are killed when the lease ends.
func TestRestOfGroupIsKilled(t *testing.T) {
	g := newGrant(time.Hour)
	c := shell(`trap '' TERM; sleep 60 & trap 'exit 0' TERM; echo $!; echo $$; while :; do sleep 0.01; done`)
	c.LeaseGrace = 30 * time.Minute
	out := outputOf(t, &c)
	done := startRun(t, g, c)
	grandchild := readLine(t, out)
	command := readLine(t, out) // before SIGTERM can end the shell
	g.renew(20 * time.Minute)
	awaitDeath(t, command)
	g.renew(0)
	if result := awaitEnd(t, done); result != (Result{Code: 0, Forced: true, Lost: true}) {
		t.Errorf("got %+v; want code 0, and a lost lock", result)
	}
	awaitDeath(t, grandchild)
}

// A signal reaches only the command, which can then stop its child in its own way.
func TestSignals(t *testing.T) {
	signals := make(chan os.Signal)
	c := shell(`trap 'kill $!; wait; echo outer; exit 6' USR1
		sh -c 'trap "echo inner; exit" TERM; echo up; while :; do sleep 0.01; done' &
		while :; do sleep 0.01; done`)
	c.Signals = signals
	out := outputOf(t, &c)
	done := startRun(t, newGrant(time.Hour), c)
	readLine(t, out)
	signals <- syscall.SIGUSR1
	if got := readLine(t, out) + " " + readLine(t, out); got != "inner outer" {
		t.Errorf("said %q", got)
	}
	if result := awaitEnd(t, done); result != (Result{Code: 6}) {
		t.Errorf("got %+v; want code 6", result)
	}
}

// awaitDeath waits until a process is dead, whether or not it has been reaped.
func awaitDeath(t *testing.T, pid string) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%s/stat", pid))
		if err != nil {
			return
		}
		_, state, _ := strings.Cut(string(stat), ") ")
		if state[0] == 'Z' || state[0] == 'X' {
			return
		}
	}
	t.Errorf("process %s lives on", pid)
}
