//go:build linux

package local_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/local"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/pause"
)

// nextLogs lists the logs that are being written.
func nextLogs(t *testing.T, dir string) []string {
	t.Helper()
	next, err := filepath.Glob(filepath.Join(dir, "next.*"))
	require.NoError(t, err)
	return next
}

// stopWhileItCompacts stops a process when it has begun to write the next log. It tries until that
// succeeds: the moment is short.
func stopWhileItCompacts(t *testing.T, c *exec.Cmd, b *local.Backend, dir string) {
	t.Helper()
	for {
		if len(nextLogs(t, dir)) == 0 {
			continue
		}
		require.NoError(t, pause.Processes(c.Process))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		_, err := b.Do(ctx, api.Command{Op: api.OpRead}) // it may have stopped with the order lock
		cancel()
		if err == nil && len(nextLogs(t, dir)) == 1 {
			return
		}
		require.NoError(t, c.Process.Signal(unix.SIGCONT))
		if _, err := b.Do(t.Context(), api.Command{Op: api.OpRead}); err != nil { // it resumes and releases that lock
			t.Fatal(err)
		}
	}
}

// Other processes continue and replace the log several times. When the paused process resumes, it
// still holds its lock, and its own log is discarded.
func TestStoppedWhileItCompacts(t *testing.T) {
	kit.Large(t)
	dir := t.TempDir()
	b := open(t, dir)
	client, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	for i := range 2000 { // a state that takes some time to write
		if _, err := client.Mutex(fmt.Sprint(i, strings.Repeat("-", 500))).Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	c := startHolder(t, "compact", dir)
	stopWhileItCompacts(t, c, b, dir)
	for i := range 3 {
		replaceLogs(t, b, dir, uint64(1+i*1_000_000))
	}
	_, err = client.Mutex("x").TryAcquire(t.Context())
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "the lock of the stopped process")
	assert.NoError(t, errors.Join(c.Process.Signal(unix.SIGCONT), c.Process.Signal(unix.SIGTERM), c.Wait()))
	_, err = client.Mutex("x").TryAcquire(t.Context())
	assert.NoError(t, err)
	if next := nextLogs(t, dir); len(next) > 0 {
		t.Errorf("it left %v", next)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 2 {
		t.Errorf("got %v, %v; want two files", files, err)
	}
}
