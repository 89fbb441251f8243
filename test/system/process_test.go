//go:build root

package system

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// binary is the lockd that all tests run.
var binary string

func TestMain(m *testing.M) {
	_ = os.Setenv("LOCKD_CONFIG", os.DevNull) // ignore this host's client configuration
	kit.RestoreSignals()
	if os.Getenv(holderEnv) != "" { // a helper program, which needs no lockd build
		os.Exit(m.Run())
	}
	if err := installAndRun(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// installAndRun runs the tests with a copy of lockd that other users can run too.
func installAndRun(m *testing.M) error {
	if os.Geteuid() != 0 {
		return errors.New("these tests need root for network namespaces; run `make test-system` as root")
	}
	program, err := servers.FindProgram()
	if err != nil {
		return err
	}
	content, err := os.ReadFile(program)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "lockd-system-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binary = filepath.Join(dir, "lockd")
	err = errors.Join(os.Chmod(dir, 0o755), os.WriteFile(binary, content, 0o755), os.Setenv("TEST_LOCKD", binary),
		os.Symlink(program+"-jepsen", binary+"-jepsen")) // see servers.Jepsen
	if err == nil {
		m.Run() // package testing exits with its result
	}
	return err
}

const waitTimeout = kit.WaitTimeout

// poll is like kit.WaitFor, but slower, for a condition that starts a process.
func poll(t *testing.T, what string, met func() bool) {
	t.Helper()
	kit.WaitFor(t, what, func() bool {
		if met() {
			return true
		}
		time.Sleep(100 * time.Millisecond)
		return false
	})
}

// pace slows a client's loop under -short, to leave the CPU to parallel tests.
func pace() { time.Sleep(kit.Size(0, 50*time.Millisecond)) }

// A process is a child of the test.
type process struct{ *servers.Process }

func start(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	return &process{servers.LaunchCmd(t, cmd)}
}

// stop pauses the process until it gets SIGCONT.
func (p *process) stop(t *testing.T) {
	t.Helper()
	require.NoError(t, p.Pause())
}

// wait returns the exit code, or 128+n after signal n.
func (p *process) wait(t *testing.T) int {
	t.Helper()
	select {
	case <-p.Exited():
	case <-time.After(2 * waitTimeout):
		t.Fatalf("%v does not end; it said:\n%s", p.Cmd.Args, p.Stderr.String())
	}
	status := p.Cmd.ProcessState.Sys().(syscall.WaitStatus)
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
		t.Errorf("%q exits with %d, want %d:\n%s%s", p.Cmd.Args[1:], code, want, tail(p.Stdout.String(), 30),
			tail(p.Stderr.String(), 30))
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
	p.Await(t, "the output has "+text, func() bool { return strings.Contains(p.Stdout.String(), text) })
}

// awaitLog is like awaitOutput, for standard error.
func (p *process) awaitLog(t *testing.T, text string) {
	t.Helper()
	p.Await(t, "the log has "+text, func() bool { return strings.Contains(p.Stderr.String(), text) })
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

// mustQuery runs a command with --json once, and stops the test if it fails.
func mustQuery(t *testing.T, response any, args ...string) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(mustLockd(t, append(args, "--json")...)), response))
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
		Listens bool   `json:"listens"`
	} `json:"holders"`
	Waiters []struct {
		Session  string `json:"session"`
		Position int    `json:"position"`
	} `json:"waiters"`
}

// mustLockd is like lockd, but stops the test if the command fails.
func mustLockd(t *testing.T, args ...string) string {
	t.Helper()
	out, err := lockd(t.Context(), args...)
	require.NoError(t, err, strings.Join(args, " "), out)
	return out
}

// newAuthToken writes an auth token to a file, unless the file exists, and returns its hash.
func newAuthToken(t *testing.T, file string) (hash string) {
	t.Helper()
	return strings.Fields(mustLockd(t, "auth-token", file))[1]
}
