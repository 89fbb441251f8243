//go:build linux || darwin

package local

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// A process that still uses a deleted directory does not touch its successor.
func TestReplacedAfterDeletion(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "locks")
	old := mustOpen(t, dir)
	take(t, old, "x", 1)
	require.NoError(t, os.RemoveAll(dir))
	holder := mustOpen(t, dir)
	take(t, holder, "x", 1)
	old.control.lock()
	old.mu.Lock()
	_ = old.advance()
	err := old.replica.replaceLog()
	old.mu.Unlock()
	old.control.unlock()
	assert.ErrorIs(t, err, errDeleted)
	if r := take(t, mustOpen(t, dir), "x", 2); r.Status != api.StatusBusy {
		t.Errorf("%+v", r)
	}
}

// The log fills up while a process is still writing the next one, which is then outdated and
// harmless.
func TestFullBeforeTheNextLogIsMade(t *testing.T) {
	b := mustOpen(t, t.TempDir())
	r, do := b.replica, func() {
		if _, err := b.Do(t.Context(), api.Command{Op: api.OpRead}); err != nil {
			t.Fatal(err)
		}
	}
	path := nextPath(r.dir, r.at, "0")
	b.mu.Lock()
	slow, err := createLog(path, r.at, r.state.View(), nil)
	b.mu.Unlock()
	require.NoError(t, err)
	defer slow.close()
	do()
	b.control.lock()
	b.mu.Lock()
	require.NoError(t, r.replaceLog())
	_, _, err = slow.snapshot()
	assert.NoError(t, err, "the slow log was overwritten")
	assert.ErrorIs(t, r.install(slow, path), errOldState, "the slow log was installed")
	b.mu.Unlock()
	b.control.unlock()
	do()
}

// replace replaces the log as if it were full.
func (b *Backend) replace(t *testing.T) {
	t.Helper()
	if !b.control.lock() {
		t.Fatal("closed")
	}
	defer b.control.unlock()
	b.mu.Lock()
	defer b.mu.Unlock()
	_ = b.advance()
	if b.err != nil {
		t.Fatal(b.err)
	}
	defer func(background func(func())) { b.replica.background = background }(b.replica.background)
	b.replica.background = func(f func()) { f() } // so that it removes no later log
	require.NoError(t, b.replica.replaceLog())
}

// A process is paused while writing the next log, and others replace the log several times. It
// discards its own log and continues with theirs, as does an idle process.
func TestCompactorWakesLate(t *testing.T) {
	dir := t.TempDir()
	stopped, idle, others := mustOpen(t, dir), mustOpen(t, dir), mustOpen(t, dir)
	take(t, stopped, "first", 1)
	for i := range 50 { // the state is longer than what is appended below
		take(t, stopped, string(rune('A'+i)), uint64(1000+i))
	}
	stopped.mu.Lock()
	start, v, h := stopped.replica.at, stopped.replica.state.View(), stopped.replica.liveOwners()
	stopped.mu.Unlock()
	idle.mu.Lock()
	idle.replica.closeLog()
	idle.mu.Unlock()
	held := []string{"first"}
	for i := range 4 {
		name := string(rune('a' + i))
		held = append(held, name)
		take(t, others, name, uint64(10+i))
		others.replace(t)
	}
	latest := others.control.current.Load()
	stopped.compact(start, v, h)
	if others.control.current.Load() != latest {
		t.Error("an old log is the current one")
	}
	for i, b := range []*Backend{stopped, idle, others, mustOpen(t, dir)} {
		if free := take(t, b, "free", uint64(100+i)); (free.Status == api.StatusOK) != (i == 0) {
			t.Errorf("process %d: %+v", i, free)
		}
		for _, name := range held {
			if r := take(t, b, name, uint64(200+10*i+slices.Index(held, name))); r.Status != api.StatusBusy {
				t.Errorf("process %d finds %s %v", i, name, r.Status)
			}
		}
	}
}
