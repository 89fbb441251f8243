//go:build linux || darwin

package local

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
)

// A process closes the directory and keeps running, as does a child with copies of its open files.
// Its locks are free.
func TestCloseWithCopiedFiles(t *testing.T) {
	dir := t.TempDir()
	b, other := mustOpen(t, dir), mustOpen(t, dir)
	take(t, b, "x", 1)
	copied, err := unix.Dup(int(b.control.file.Fd()))
	require.NoError(t, err)
	defer unix.Close(copied)
	require.NoError(t, b.Close())
	if r := take(t, other, "x", 2); r.Status != api.StatusOK {
		t.Errorf("the lock of a closed backend: %+v", r)
	}
}

// TestNoFileDescriptors: a process that was idle has no file descriptor left to open the log again.
// Its calls fail until it has one, and it keeps its locks.
func TestNoFileDescriptors(t *testing.T) {
	dir := t.TempDir()
	b, other := mustOpen(t, dir), mustOpen(t, dir)
	client, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	held, err := client.Mutex("x").TryAcquire(t.Context())
	require.NoError(t, err)
	var before unix.Rlimit
	require.NoError(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &before))
	b.mu.Lock()
	b.replica.closeLog()
	err = unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 0, Max: before.Max})
	b.mu.Unlock()
	_, failed := b.Do(t.Context(), api.Command{Op: api.OpRead})
	require.NoError(t, errors.Join(err, unix.Setrlimit(unix.RLIMIT_NOFILE, &before)))
	if !errors.Is(failed, lockapi.ErrUnavailable) || !errors.Is(failed, unix.EMFILE) {
		t.Errorf("without file descriptors: %v", failed)
	}
	_, err = b.Do(t.Context(), api.Command{Op: api.OpRead})
	assert.NoError(t, err, "later")
	if r := take(t, other, "x", 1); r.Status != api.StatusBusy || !held.Valid() {
		t.Errorf("another process finds the lock %v; its holder has it: %v", r.Status, held.Valid())
	}
}

// A process finds a corrupt file while holding the order lock. Others get its locks and the order
// lock, and it does not take that back.
func TestStoppedBackend(t *testing.T) {
	dir := t.TempDir()
	b, other := mustOpen(t, dir), mustOpen(t, dir)
	take(t, b, "x", 1)
	b.control.lock()
	b.mu.Lock()
	b.stop(errDamaged)
	b.mu.Unlock()
	if !other.control.ownerDead(b.control.me.ticket()) {
		t.Fatal("it keeps the order lock")
	}
	other.control.lock()
	b.control.unlock()
	if owner := other.control.order.Load() &^ othersWait; owner != other.control.me.ticket() {
		t.Errorf("the order lock belongs to %#x", owner)
	}
	other.control.unlock()
	if r := take(t, other, "x", 2); r.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", r)
	}
	if _, err := b.Do(t.Context(), api.Command{Op: api.OpRead}); !errors.Is(err, lockapi.ErrClosed) ||
		!errors.Is(err, errDamaged) {
		t.Errorf("got %v; want ErrClosed because of the damage", err)
	}
	next := mustOpen(t, dir)
	if next.control.slot != b.control.slot {
		t.Errorf("slot %d is not free", b.control.slot)
	}
	closeSoon(t, next) // it is the only waiter on its signal
}

// The holder is the first to notice that the directory was deleted. The remaining users must not
// get its locks, which may be held in the recreated directory.
func TestLocksOfADeletedDirectory(t *testing.T) {
	dir := t.TempDir()
	b, other := mustOpen(t, dir), mustOpen(t, dir)
	take(t, b, "x", 1)
	b.mu.Lock()
	b.stop(errDeleted)
	b.mu.Unlock()
	if r := take(t, other, "x", 2); r.Status != api.StatusBusy {
		t.Errorf("got %+v; want StatusBusy", r)
	}
}
