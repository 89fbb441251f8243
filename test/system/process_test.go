//go:build system

package system

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/logtest"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// binary is the lockd that all tests run, built once.
var binary string

func TestMain(m *testing.M) {
	_ = os.Setenv("LOCKD_CONFIG", os.DevNull) // ignore this host's client configuration
	for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(sig) { // under nohup or in a background job; lockd would inherit that
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
	if os.Getenv(holderEnv) != "" || os.Getenv(resumerEnv) != "" { // a helper program, which needs no lockd build
		os.Exit(m.Run())
	}
	os.Exit(func() int {
		if os.Geteuid() != 0 {
			fmt.Fprintln(os.Stderr, "these tests need root for network namespaces; run `make test-system` as root")
			return 1
		}
		dir, err := os.MkdirTemp("", "lockd-system-")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer os.RemoveAll(dir)
		binary = filepath.Join(dir, "lockd")
		build := exec.Command("go", "build", "-o", binary, "github.com/lockd-io/lockd/cmd/lockd")
		if out, err := build.CombinedOutput(); err != nil {
			fmt.Fprintf(os.Stderr, "building lockd: %v\n%s", err, out)
			return 1
		}
		return m.Run()
	}())
}

const waitTimeout = require.Timeout

// tried runs a non-waiting command to completion, retrying while no node responds in time.
func tried(t *testing.T, run func() *process) (p *process, code int) {
	t.Helper()
	require.Eventually(t, "a response", func() bool {
		p = run()
		code = p.wait(t)
		return code != 69
	})
	return p, code
}

// A process is a child of the test.
type process struct {
	cmd  *exec.Cmd
	out  logtest.Buffer // stdout
	log  logtest.Buffer // stderr
	done chan struct{}
}

func start(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{cmd: cmd, done: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = &p.out, &p.log
	cmd.WaitDelay = time.Second
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v: %v", cmd.Args, err)
	}
	go func() {
		defer close(p.done)
		_ = cmd.Wait() // the exit code is read from ProcessState
	}()
	t.Cleanup(p.kill)
	return p
}

func (p *process) signal(s syscall.Signal) { _ = p.cmd.Process.Signal(s) }

// stop sends SIGSTOP and waits until every thread has stopped, which can take a while on a busy
// host.
func (p *process) stop(t *testing.T) {
	t.Helper()
	p.signal(syscall.SIGSTOP)
	require.Eventually(t, "the process is stopped", func() bool {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.cmd.Process.Pid))
		return err == nil && !slices.ContainsFunc(threads, func(path string) bool {
			stat, _ := os.ReadFile(path)
			return !bytes.Contains(stat, []byte(") T ")) // after the name
		})
	})
}

// kill sends SIGKILL and waits for the process to exit.
func (p *process) kill() {
	p.signal(syscall.SIGKILL)
	<-p.done
}

// wait returns the exit code, or 128+n after signal n.
func (p *process) wait(t *testing.T) int {
	t.Helper()
	select {
	case <-p.done:
	case <-time.After(2 * waitTimeout):
		t.Fatalf("%v does not end; it said:\n%s", p.cmd.Args, p.log.String())
	}
	status := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	if status.Signaled() {
		return 128 + int(status.Signal())
	}
	return status.ExitStatus()
}

// assertExit waits for the process, and fails the test unless it exits with the given code.
func (p *process) assertExit(t *testing.T, want int) bool {
	t.Helper()
	code := p.wait(t)
	if code != want {
		t.Errorf("%q exits with %d, want %d:\n%s%s", p.cmd.Args[1:], code, want, tail(p.out.String(), 30),
			tail(p.log.String(), 30))
	}
	return code == want
}

// requireExit is like assertExit, but stops the test.
func (p *process) requireExit(t *testing.T, want int) {
	t.Helper()
	if !p.assertExit(t, want) {
		t.FailNow()
	}
}

// awaitOutput waits until the process has written text to its standard output.
func (p *process) awaitOutput(t *testing.T, text string) {
	t.Helper()
	require.Eventually(t, "the output has "+text, func() bool { return strings.Contains(p.out.String(), text) })
}

// awaitLog is like awaitOutput, for standard error.
func (p *process) awaitLog(t *testing.T, text string) {
	t.Helper()
	require.Eventually(t, "the log has "+text, func() bool { return strings.Contains(p.log.String(), text) })
}

func (p *process) running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// lockd runs one command to completion and returns its output.
func lockd(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, binary, args...).Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		err = fmt.Errorf("%w: %s", err, exit.Stderr)
	}
	return string(out), err
}

// query runs a command with --json, for up to two seconds.
func query(answer any, args ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	out, err := lockd(ctx, append(args, "--json")...)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), answer)
}

// status is a subset of `lockd status --json`.
type status struct {
	ClusterID    string   `json:"cluster_id"`
	Leader       string   `json:"leader"`
	Term         uint64   `json:"term"`
	AppliedIndex uint64   `json:"applied_index"`
	Nodes        []member `json:"nodes"`
}

type member struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"`
	Alive   bool   `json:"alive"`
}

// lockState is a subset of `lockd show --json`.
type lockState struct {
	Name    string `json:"name"`
	Kind    string `json:"kind"`
	Holders []struct {
		Session string `json:"session"`
		Label   string `json:"label"`
		Owner   string `json:"owner"`
		Token   string `json:"token"`
		Count   int    `json:"count"`
	} `json:"holders"`
	Waiters []struct {
		Session  string `json:"session"`
		Position int    `json:"position"`
	} `json:"waiters"`
}

// awaitReady waits until a node reports that it is ready.
func (p *process) awaitReady(t *testing.T) {
	t.Helper()
	p.awaitOutput(t, "ready node=")
}

// mustLockd is like lockd, but stops the test if the command fails.
func mustLockd(t *testing.T, args ...string) string {
	t.Helper()
	out, err := lockd(t.Context(), args...)
	require.NoError(t, err, strings.Join(args, " "), out)
	return out
}

// newToken writes a token to a file, unless the file exists, and returns its hash.
func newToken(t *testing.T, file string) (hash string) {
	t.Helper()
	return strings.Fields(mustLockd(t, "token", file))[1]
}
