//go:build linux

package local_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
)

// A process holds its locks until it dies, regardless of copies of its open files.
func TestInheritedFiles(t *testing.T) {
	dir := t.TempDir()
	holder, out := startChild(t, "share-files", dir)
	line, err := out.ReadString('\n')
	require.NoError(t, err)
	grandchild, err := strconv.Atoi(strings.TrimSpace(line))
	require.NoError(t, err)
	defer func() {
		assert.NoError(t, syscall.Kill(grandchild, syscall.SIGKILL), "the child did not live")
	}()
	client, err := lockapi.New(open(t, dir), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	if _, err := client.Mutex("x").TryAcquire(t.Context()); !errors.Is(err, lockapi.ErrNotAcquired) {
		t.Errorf("a copy was closed, and the lock is free: %v", err)
	}
	require.NoError(t, holder.Process.Kill())
	_ = holder.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := client.Mutex("x").Acquire(ctx); err != nil {
		t.Errorf("a child has the lock of its dead parent: %v", err)
	}
}
