package child

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/pause"
)

// runWithKiller runs a command in this process, keeps renewing its grant by valid, and
// returns the pid of its killer.
func runWithKiller(t *testing.T, valid time.Duration, c Command) (killer int, done <-chan Result) {
	t.Helper()
	g := newGrant(valid)
	c.LeaseGrace, c.Mark = 0, markOf(os.Getpid())
	stop := make(chan struct{})
	t.Cleanup(func() { close(stop) })
	go func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
				g.renew(valid)
			}
		}
	}()
	done = startRun(t, g, c)
	return killerOf(t, &exec.Cmd{Process: &os.Process{Pid: os.Getpid()}}), done
}

// The runner checks the grant well before it expires. Otherwise the killer would kill a command
// whose grant had been renewed.
func TestKillerLearnsOfRenewalInTime(t *testing.T) {
	grant := newGrant(time.Hour)
	s, _, _ := newTestSupervisor(t, grant, "sleep 60")
	s.leaseGrace = 0
	grant.renew(200 * time.Millisecond) // only now, since the command can be slow to start
	if next := s.checkGrant(); next > 50*time.Millisecond {
		t.Errorf("the next check is after %v", next)
	}
}

// untilSeen is a command that runs until seen is called.
func untilSeen(t *testing.T) (c Command, seen func()) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "seen")
	return shell("until [ -e " + file + " ]; do sleep 0.1; done"), func() { _ = os.WriteFile(file, nil, 0o600) }
}

func pauseKiller(t *testing.T, pid int) {
	t.Helper()
	killer, err := os.FindProcess(pid)
	require.NoError(t, err)
	defer killer.Release()
	require.NoError(t, pause.Processes(killer))
}

// A killer that resumes first reads the updates that arrived while it was stopped.
func TestKillerStopped(t *testing.T) {
	kit.Large(t)
	const valid = 6 * time.Second // longer than any pause on a busy host
	c, seen := untilSeen(t)
	killer, done := runWithKiller(t, valid, c)
	pauseKiller(t, killer)
	time.Sleep(valid + 500*time.Millisecond)
	_ = unix.Kill(killer, unix.SIGCONT)
	eventually(t, "the killer has read its updates", func() bool {
		pipe, err := unix.Open(fmt.Sprintf("/proc/%d/fd/0", killer), unix.O_RDONLY|unix.O_NONBLOCK, 0)
		if err != nil {
			return true // it exited with the command, whose result says why
		}
		defer unix.Close(pipe)
		unread, err := unix.IoctlGetInt(pipe, unix.TIOCINQ)
		return err == nil && unread == 0
	})
	seen()
	if result := awaitEnd(t, done); result != (Result{}) {
		t.Errorf("got %+v; want success", result)
	}
}

// If the killer stops reading, the runner warns the user and continues.
func TestFullKillerPipeDoesNotBlock(t *testing.T) {
	c, seen := untilSeen(t)
	c.Warn = func(string) { seen() }
	killer, done := runWithKiller(t, time.Minute, c)
	defer func() { _ = unix.Kill(killer, unix.SIGKILL) }()
	pauseKiller(t, killer)
	pipe, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/0", killer))
	own, _ := os.ReadDir("/proc/self/fd")
	for _, f := range own {
		if at, _ := os.Readlink("/proc/self/fd/" + f.Name()); at == pipe {
			fd, _ := strconv.Atoi(f.Name())
			for _, size := range []int{4096, 1} { // an update between two large writes can leave room in the pipe
				for _, err := unix.Write(fd, make([]byte, size)); err == nil; _, err = unix.Write(fd, make([]byte, size)) {
				}
			}
		}
	}
	if result := awaitEnd(t, done); result != (Result{}) {
		t.Errorf("got %+v; want success", result)
	}
}

// The killer must exit with Run: it inherits the runner's descriptors, and its next parent might
// never reap it.
func TestKillerDoesNotOutliveRun(t *testing.T) {
	c, seen := untilSeen(t)
	killer, done := runWithKiller(t, time.Hour, c)
	seen()
	awaitEnd(t, done)
	assert.ErrorIs(t, unix.Kill(killer, 0), unix.ESRCH, "the killer is there")
}

// TestKillerKilled: the user is warned.
func TestKillerKilled(t *testing.T) {
	c, seen := untilSeen(t)
	warned := make(chan string, 9)
	c.Warn = func(text string) {
		warned <- text
		seen()
	}
	killer, done := runWithKiller(t, time.Minute, c)
	_ = unix.Kill(killer, unix.SIGKILL)
	if result := awaitEnd(t, done); result != (Result{}) || len(warned) != 1 {
		t.Errorf("%+v, %d warnings", result, len(warned))
	}
}

// TestKillerWithoutDevNull: without /dev/null, a Go program does not start unless it has all
// three standard descriptors.
func TestKillerWithoutDevNull(t *testing.T) {
	c, seen := untilSeen(t)
	killer, done := runWithKiller(t, time.Hour, c)
	for fd := range 3 {
		eventually(t, fmt.Sprintf("descriptor %d is the pipe", fd), func() bool {
			at, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", killer, fd))
			return strings.HasPrefix(at, "pipe:")
		})
	}
	seen()
	awaitEnd(t, done)
}

// A process with neither the mark nor the group is found through its parent.
func TestKillerFindsDescendantsWithoutMark(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	runner, out := startRunner(t, `env -i /usr/bin/timeout 60 /bin/sleep 60 >&- 2>&- & echo $!; wait`,
		validVar+"=5s", renewedVar+"=yes") // longer than any pause on a busy host
	pid := readLine(t, out)
	awaitOwnGroup(t, pid)
	require.NoError(t, pause.Processes(runner.Process))
	awaitDeath(t, pid)
}

// startExpired starts a command, and tells the killer that its lease has expired.
func startExpired(t *testing.T, k *killer) *exec.Cmd {
	t.Helper()
	command := exec.CommandContext(t.Context(), "sleep", "60")
	command.SysProcAttr = &unix.SysProcAttr{Setpgid: true}
	require.NoError(t, command.Start())
	k.update(time.Now(), command.Process.Pid)
	return command
}

// A runner can be stopped right after it has reported a process in another session. The killer must
// still know the deadline and the group.
//
//fault:killer-forgets-deadline
//fault:killer-ignores-deadline
func TestKillerKeepsItsDeadlineAfterAdd(t *testing.T) {
	k := startKiller("", func(warning string) { t.Fatal(warning) })
	defer k.stop()
	require.NoError(t, pause.Processes(k.process)) // so that it reads both messages before it acts
	command := startExpired(t, k)
	k.add(processID{PID: -1})
	require.NoError(t, k.process.Signal(unix.SIGCONT))
	require.EqualError(t, command.Wait(), "signal: killed")
}

// A service manager signals all of a service's processes, and the command can outlast that.
//
//fault:killer-dies-of-signal
func TestKillerIgnoresSignals(t *testing.T) {
	k := startKiller("", func(warning string) { t.Fatal(warning) })
	defer k.stop()
	require.EqualError(t, startExpired(t, k).Wait(), "signal: killed") // so the killer has started up
	for _, sig := range []unix.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM} {
		require.NoError(t, k.process.Signal(sig))
	}
	require.EqualError(t, startExpired(t, k).Wait(), "signal: killed")
}
