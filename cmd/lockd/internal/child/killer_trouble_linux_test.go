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

	"github.com/lockd-io/lockd/test/kit/pause"
	"github.com/lockd-io/lockd/test/kit/testsize"
)

// runGuarded runs a command in this process, keeps renewing its grant by valid, and
// returns the pid of its guard.
func runGuarded(t *testing.T, valid time.Duration, c Command) (guard int, done <-chan Result) {
	t.Helper()
	g := newGrant(valid)
	c.Grace, c.Mark = 0, markOf(os.Getpid())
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
	return guardOf(t, &exec.Cmd{Process: &os.Process{Pid: os.Getpid()}}), done
}

// The runner checks the grant well before it expires. Otherwise the guard would kill a command
// whose grant had been renewed.
func TestGuardLearnsOfRenewalInTime(t *testing.T) {
	grant := newGrant(time.Hour)
	s, _, _ := newTestSupervisor(t, grant, "sleep 60")
	s.grace = 0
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

func pauseGuard(t *testing.T, pid int) {
	t.Helper()
	guard, err := os.FindProcess(pid)
	require.NoError(t, err)
	defer guard.Release()
	require.NoError(t, pause.Processes(guard))
}

// A guard that resumes first reads the updates that arrived while it was stopped.
func TestGuardStopped(t *testing.T) {
	testsize.Large(t)
	const valid = 6 * time.Second // longer than any pause on a busy host
	c, seen := untilSeen(t)
	guard, done := runGuarded(t, valid, c)
	pauseGuard(t, guard)
	time.Sleep(valid + 500*time.Millisecond)
	_ = unix.Kill(guard, unix.SIGCONT)
	eventually(t, "the guard has read its updates", func() bool {
		pipe, err := unix.Open(fmt.Sprintf("/proc/%d/fd/0", guard), unix.O_RDONLY|unix.O_NONBLOCK, 0)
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

// If the guard stops reading, the runner warns the user and continues.
func TestFullGuardPipeDoesNotBlock(t *testing.T) {
	c, seen := untilSeen(t)
	c.Warn = func(string) { seen() }
	guard, done := runGuarded(t, time.Minute, c)
	defer func() { _ = unix.Kill(guard, unix.SIGKILL) }()
	pauseGuard(t, guard)
	pipe, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/0", guard))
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

// The guard must exit with Run: it inherits the runner's descriptors, and its next parent might
// never reap it.
func TestGuardDoesNotOutliveRun(t *testing.T) {
	c, seen := untilSeen(t)
	guard, done := runGuarded(t, time.Hour, c)
	seen()
	awaitEnd(t, done)
	assert.ErrorIs(t, unix.Kill(guard, 0), unix.ESRCH, "the guard is there")
}

// TestGuardKilled: the user is warned.
func TestGuardKilled(t *testing.T) {
	c, seen := untilSeen(t)
	warned := make(chan string, 9)
	c.Warn = func(text string) {
		warned <- text
		seen()
	}
	guard, done := runGuarded(t, time.Minute, c)
	_ = unix.Kill(guard, unix.SIGKILL)
	if result := awaitEnd(t, done); result != (Result{}) || len(warned) != 1 {
		t.Errorf("%+v, %d warnings", result, len(warned))
	}
}

// TestGuardWithoutDevNull: without /dev/null, a Go program does not start unless it has all
// three standard descriptors.
func TestGuardWithoutDevNull(t *testing.T) {
	c, seen := untilSeen(t)
	guard, done := runGuarded(t, time.Hour, c)
	for fd := range 3 {
		eventually(t, fmt.Sprintf("descriptor %d is the pipe", fd), func() bool {
			at, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", guard, fd))
			return strings.HasPrefix(at, "pipe:")
		})
	}
	seen()
	awaitEnd(t, done)
}

// A process with neither the mark nor the group is found through its parent.
func TestGuardFindsDescendantsWithoutMark(t *testing.T) {
	testsize.Large(t)
	t.Setenv(validVar, "5s") // longer than any pause on a busy host
	t.Setenv(renewedVar, "yes")
	runner, out := startRunner(t, `env -i /usr/bin/timeout 60 /bin/sleep 60 >&- 2>&- & echo $!; wait`)
	pid := readLine(t, out)
	awaitOwnGroup(t, pid)
	require.NoError(t, pause.Processes(runner.Process))
	awaitDeath(t, pid)
}
