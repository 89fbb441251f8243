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

	"github.com/lockd-io/lockd/lockapi"
)

// A process holds its locks until it dies, regardless of copies of its open files.
func TestInheritedFiles(t *testing.T) {
	dir := t.TempDir()
	holder, out := startChild(t, "bequeath", dir)
	line, err := out.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	heir, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := syscall.Kill(heir, syscall.SIGKILL); err != nil {
			t.Errorf("the child did not live: %v", err)
		}
	}()
	client, err := lockapi.New(open(t, dir), lockapi.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close(t.Context())
	if _, err := client.Mutex("x").TryAcquire(t.Context()); !errors.Is(err, lockapi.ErrNotAcquired) {
		t.Errorf("a copy was closed, and the lock is free: %v", err)
	}
	if err := holder.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = holder.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if _, err := client.Mutex("x").Acquire(ctx); err != nil {
		t.Errorf("a child has the lock of its dead parent: %v", err)
	}
}
