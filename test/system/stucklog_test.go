//go:build root

package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit"
)

// A stuckPipe is a pipe that is open but never read.
type stuckPipe struct {
	path string
	file *os.File
}

func newStuckPipe(t *testing.T) *stuckPipe {
	t.Helper()
	p := &stuckPipe{path: filepath.Join(t.TempDir(), "pipe")}
	err := unix.Mkfifo(p.path, 0o600)
	if err == nil {
		p.file, err = os.OpenFile(p.path, os.O_RDWR|unix.O_NONBLOCK, 0)
	}
	require.NoError(t, err)
	t.Cleanup(func() { _ = p.file.Close() })
	return p
}

// prefix returns a command prefix that redirects standard error to the pipe.
func (p *stuckPipe) prefix() []string { return []string{"sh", "-c", `exec "$@" 2>` + p.path, "sh"} }

// fill fills the pipe, so that further writes block.
func (p *stuckPipe) fill(t *testing.T) {
	t.Helper()
	raw, err := p.file.SyscallConn()
	require.NoError(t, err)
	_ = raw.Control(func(fd uintptr) {
		for err == nil {
			_, err = unix.Write(int(fd), []byte("x"))
		}
	})
	require.ErrorIs(t, err, unix.EAGAIN)
}

// A node whose log output is blocked becomes the leader. It serves normally and shuts down on
// request.
func TestLeaderWithAStuckLog(t *testing.T) {
	c := prepareCluster(t)
	stuck, pipe := c.nodes[0], newStuckPipe(t)
	stuck.Prefix = pipe.prefix()
	c.start()
	lead := func(n *node) {
		if c.leader() != n {
			mustLockd(t, "members", "transfer", "--to", n.ID, "--endpoints", c.endpoints())
		}
		kit.WaitFor(t, n.ID+" leads", func() bool { return c.leader() == n })
	}
	lead(c.nodes[1])
	pipe.fill(t)
	lead(stuck)
	c.run("--wait", "20s", "x", "--", "true").assertExit(t, 0)
	stuck.Signal(syscall.SIGTERM)
	stuck.assertExit(t, 0)
}

// A runner's standard error is blocked when it has to report that its killer was killed. It still
// terminates its command when the lock is lost.
func TestRunnerWithAStuckLog(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	pipe, pid := newStuckPipe(t), filepath.Join(t.TempDir(), "pid")
	pipe.fill(t)
	args := append(pipe.prefix(), binary, "run", "--endpoints", c.endpoints(), "--ttl", "4s", "x", "--", "sh", "-c",
		"echo $$ >"+pid+"; exec sleep 1000")
	runner := start(t, exec.Command(args[0], args[1:]...))
	kit.WaitFor(t, "the command runs", func() bool {
		text, _ := os.ReadFile(pid)
		return strings.HasSuffix(string(text), "\n")
	})
	command, err := strconv.Atoi(strings.TrimSpace(readFile(t, pid)))
	require.NoError(t, err)
	threads, _ := filepath.Glob("/proc/" + strconv.Itoa(runner.PID()) + "/task/*/children")
	for _, thread := range threads {
		children, _ := os.ReadFile(thread)
		for _, child := range strings.Fields(string(children)) {
			if at, _ := strconv.Atoi(child); at != command {
				_ = unix.Kill(at, unix.SIGKILL)
			}
		}
	}
	require.NoError(t, c.all().Pause())
	defer c.all().Signal(syscall.SIGCONT)
	runner.assertExit(t, 74)
	assert.ErrorIs(t, unix.Kill(command, 0), unix.ESRCH, "the command still runs")
}
