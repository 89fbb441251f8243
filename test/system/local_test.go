//go:build root

package system

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/local"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/volume"
)

// Processes share locks on a disk that fills up. They continue until their log is full. Then calls
// fail with the reason, but no process dies. Everything recovers once there is room.
func TestLocalLocksOnAFullDisk(t *testing.T) {
	t.Parallel()
	t.Run("tmpfs", func(t *testing.T) { localLocksOnAFullDisk(t, volume.Tmpfs(t, 32<<20)) })
	t.Run("ext4", func(t *testing.T) { localLocksOnAFullDisk(t, volume.Ext4(t, 64<<20).Dir) })
}

func localLocksOnAFullDisk(t *testing.T, disk string) {
	url := "local://" + filepath.Join(disk, "locks")
	run := func(args ...string) *process {
		return start(t, exec.Command(binary, append([]string{"run", "--backend", url}, args...)...))
	}
	holder := run("held", "--", "sh", "-c", "echo holds; exec sleep 1000")
	kit.WaitFor(t, "it holds", func() bool { return holder.Stdout.String() != "" })
	fillDisk(t, disk, 1<<20)
	run("free", "--", "true").assertExit(t, 0)
	client, err := lockapi.Open(t.Context(), url, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	use := func(within time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		return cycle(ctx, client.Mutex("x").Acquire)
	}
	kit.WaitFor(t, "the log is full", func() bool {
		for err = nil; err == nil; {
			err = use(time.Second)
		}
		return errors.Is(err, lockapi.ErrUnavailable) && strings.Contains(err.Error(), "free space")
	})
	late := run("--connect-timeout", "1s", "--wait", "1s", "free", "--", "true")
	late.assertExit(t, 69)
	if !holder.Running() {
		t.Fatalf("the holder has ended: %s", holder.Stderr.String())
	}
	require.NoError(t, os.Remove(filepath.Join(disk, "filler")))
	assert.NoError(t, use(waitTimeout))
	if _, err := client.Mutex("held").TryAcquire(t.Context()); !errors.Is(err, lockapi.ErrNotAcquired) {
		t.Errorf("the lock that was held all the time: %v", err)
	}
	holder.Kill()
	if _, err := client.Mutex("held").Acquire(t.Context()); err != nil {
		t.Error(err)
	}
}

// sharedDirectory creates a lock directory with the given owner, group and mode, and returns a
// function that runs commands under its locks as any user.
func sharedDirectory(
	t *testing.T, owner, group, mode string,
) (dir string, run func(user, group uint32, args ...string) *process) {
	t.Helper()
	top := t.TempDir()
	dir, program := filepath.Join(top, "locks"), filepath.Join(top, "lockd")
	kit.Run(t, "cp", binary, program)
	kit.Run(t, "chmod", "755", filepath.Dir(top), top, program)
	kit.Run(t, "install", "-d", "-m", mode, "-o", owner, "-g", group, dir)
	return dir, func(user, group uint32, args ...string) *process {
		cmd := exec.Command(program, append([]string{"run", "--backend", "local://" + dir}, args...)...)
		cmd.Dir = top
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user, Groups: []uint32{group}}}
		return start(t, cmd)
	}
}

// Users in one group share locks through its directory. Other users get an error with the remedy.
func TestLocalLocksOfAGroup(t *testing.T) {
	const group, one, two, stranger = 54000, 54001, 54002, 54003
	_, run := sharedDirectory(t, "root", "54000", "2770")
	holder := run(one, group, "x", "--", "sh", "-c", "echo holds; exec sleep 1000")
	kit.WaitFor(t, "it holds", func() bool { return holder.Stdout.String() != "" || !holder.Running() })
	run(two, group, "--wait", "0", "x", "--", "true").assertExit(t, 75)
	next := run(two, group, "x", "--", "true")
	holder.Kill()
	next.assertExit(t, 0)
	if p := run(stranger, stranger, "x", "--", "true"); p.wait(t) == 0 ||
		!strings.Contains(p.Stderr.String(), "with a shared group") {
		t.Errorf("a stranger: %s", p.Stderr.String())
	}
}

// Root is the first to use a directory that only its owner can access, and compacts its log. The
// owner can use the locks throughout.
func TestLocalLocksOfAUserAndRoot(t *testing.T) {
	const user = 54001
	dir, run := sharedDirectory(t, "54001", "54001", "700")
	client, err := lockapi.Open(t.Context(), "local://"+dir, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	holder := run(user, user, "x", "--", "sh", "-c", "echo holds; exec sleep 1000")
	kit.WaitFor(t, "it holds", func() bool { return holder.Stdout.String() != "" || !holder.Running() })
	for first := ""; ; {
		logs, err := filepath.Glob(filepath.Join(dir, "log.*"))
		if err != nil || len(logs) == 0 {
			t.Fatalf("got %v, %v; want a log", logs, err)
		}
		if first == "" {
			first = logs[0]
		} else if logs[0] != first {
			break
		}
		for range 1000 {
			require.NoError(t, cycle(t.Context(), client.Mutex("y").Acquire))
		}
	}
	run(user, user, "--wait", "0", "x", "--", "true").assertExit(t, 75)
	if !holder.Running() {
		t.Errorf("the holder has ended: %s", holder.Stderr.String())
	}
}
