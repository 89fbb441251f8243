package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/jepsen/suite"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A testRun is a process of lockd-jepsen run.
type testRun struct {
	*launcher.Process
	t         *testing.T
	out       string
	temporary string // its TMPDIR
}

// startRun offers no program but lockd, and settings that would break a node or a command.
func startRun(t *testing.T, flags ...string) *testRun {
	t.Helper()
	kit.Large(t)
	bin := t.TempDir()
	require.NoError(t, os.Symlink(servers.Program(t), filepath.Join(bin, "lockd")))
	out, temporary := t.TempDir(), t.TempDir()
	cmd := exec.Command(servers.Jepsen(t), append([]string{"run", "--out", out}, flags...)...)
	cmd.Env = []string{
		"PATH=" + bin, "TMPDIR=" + temporary, "HOME=" + temporary, "LOCKD_POLICY=/missing", "LOCKD_CA=/missing",
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p, err := launcher.Start(cmd)
	require.NoError(t, err)
	t.Cleanup(p.Kill)
	return &testRun{p, t, out, temporary}
}

func (r *testRun) await(condition func() bool) {
	r.t.Helper()
	require.Eventually(r.t, condition, 2*time.Minute, 10*time.Millisecond, "%v%v", &r.Stdout, &r.Stderr)
}

func (r *testRun) awaitOutput(text string) {
	r.t.Helper()
	r.await(func() bool { return strings.Contains(r.Output(), text) })
}

func (r *testRun) exitCode() int {
	<-r.Exited()
	return r.Cmd.ProcessState.ExitCode()
}

// nodes counts the nodes' processes, without zombies.
func (r *testRun) nodes() (count int) {
	files, _ := filepath.Glob("/proc/*/cmdline")
	for _, file := range files {
		if line, _ := os.ReadFile(file); bytes.Contains(line, []byte("--journal\x00"+r.out)) {
			count++
		}
	}
	return count
}

// leftovers returns what the run has left in its temporary and home directory.
func (r *testRun) leftovers() []os.DirEntry {
	left, err := os.ReadDir(r.temporary)
	require.NoError(r.t, err)
	return left
}

func TestRunDemo(t *testing.T) {
	t.Parallel()
	r := startRun(t, "--demo")
	require.Equal(t, exitViolated, r.exitCode(), r.Output())
	assert.Contains(t, r.Output(), "guarantees exclude")
	assert.Contains(t, r.Output(), "the nodes have proxies", "even as root, without mount and nsenter")
	assert.FileExists(t, filepath.Join(r.out, "report.html"))
	assert.Empty(t, r.leftovers())
}

func TestRunJudgesAfterCtrlC(t *testing.T) {
	t.Parallel()
	r := startRun(t, "--only", "leader-partition", "--time", "1h")
	r.awaitOutput("leader-partition: ")
	require.NoError(t, syscall.Kill(-r.PID(), syscall.SIGINT))
	<-r.Exited()
	assert.Contains(t, r.Output(), "\npass: ")
	assert.Zero(t, r.nodes())
	page, err := os.ReadFile(filepath.Join(r.out, "report.html"))
	require.NoError(t, err)
	assert.Contains(t, string(page), "A kill does not test fsync")
}

func TestKilledRunLeavesNoPausedNode(t *testing.T) {
	t.Parallel()
	// Adopt the nodes, as a container's shell would. Otherwise the kernel resumes their orphaned
	// process groups, and they can end on their own.
	require.NoError(t, unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0))
	r := startRun(t, "--only", "all-pause", "--time", "1h")
	r.awaitOutput("all-pause: ")
	require.Equal(t, 3, r.nodes())
	r.Kill()
	r.await(func() bool { return r.nodes() == 0 && len(r.leftovers()) == 0 })
}

func TestRunWithoutFaultIsUndecided(t *testing.T) {
	t.Parallel()
	r := startRun(t, "--time", "1ns", "--workload", "mutex,rwlock", "--json")
	assert.Equal(t, exitUndecided, r.exitCode(), r.Output())
	lines := json.NewDecoder(strings.NewReader(r.Stdout.String()))
	for _, name := range []string{"mutex", "rwlock"} {
		var got suite.Outcome
		require.NoError(t, lines.Decode(&got))
		assert.Equal(t, name, got.Workload)
		assert.Contains(t, strings.Join(got.Findings, "\n"), "before its first fault")
		assert.FileExists(t, filepath.Join(r.out, name, "report.html"))
	}
}

func TestRunNamesWhatIsMissing(t *testing.T) {
	list := startRun(t, "--list")
	require.Zero(t, list.exitCode(), list.Output())
	assert.Contains(t, list.Output(), "redis-server (missing)")

	r := startRun(t, "--workload", "mixed,outage")
	assert.Equal(t, cli.ExitUnavailable, r.exitCode(), r.Output())
	assert.Contains(t, r.Output(), "redis-server (not in PATH): make deps installs it")
	assert.NotContains(t, r.Output(), "starting")
}

func TestRunUsage(t *testing.T) {
	for flags, want := range map[string]string{
		"--nodes 2":        "must be 3 to 7",
		"--workload typo":  "must be one of",
		"--log-store typo": "must be wal or boltdb",
		"--full --only .":  "omit --workload and --only",
		"--only power":     "power-failure: needs root",
		"--only typo":      "no name matches",
		"--demo --seed 1":  "follows a script",
		"--out .":          "must be empty",
	} {
		r := startRun(t, strings.Fields(flags)...)
		assert.Equal(t, 64, r.exitCode(), flags)
		assert.Contains(t, r.Output(), want)
		left, _ := os.ReadDir(r.out)
		assert.Empty(t, left, "a corrected command could not use the same --out")
	}
}
