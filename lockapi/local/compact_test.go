//go:build linux || darwin

package local

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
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
		t.Errorf("got %+v; want StatusBusy", r)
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
		t.Fatalf("got %v; want no error", b.err)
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

// A process that knows a session only from a snapshot still notices when its owner dies.
func TestNewLogKeepsOwners(t *testing.T) {
	for name, replace := range map[string]func(*Backend, *testing.T){
		"when full": (*Backend).replace,
		"in the background": func(b *Backend, _ *testing.T) {
			b.mu.Lock()
			log := b.replica.log
			whole := log.data
			log.data = whole[:log.records+b.replica.at-log.start] // so that the midpoint has passed
			b.compactIfDue(log.start)
			log.data = whole
			b.mu.Unlock()
			b.work.Wait()
		},
	} {
		dir := t.TempDir()
		holder := openUnwatched(t, dir)
		first := holder.control.current.Load()
		take(t, holder, "x", 1)
		ask(t, holder, api.Command{Op: api.OpClose, Session: newSession(t, holder, 2), Seq: 1})
		replace(holder, t)
		next := openUnwatched(t, dir)
		require.Greater(t, next.replica.log.start, first, name+": no new log")
		require.Equal(t, api.StatusBusy, take(t, next, "x", 3).Status, name+": a live holder lost its lock")
		require.NoError(t, holder.Close())
		require.Equal(t, api.StatusOK, take(t, next, "x", 4).Status, name+": a dead holder keeps its lock")
		require.EqualValues(t, 1, next.replica.log.ownerCount(), name+": an ended session keeps its owner")
	}
}

func wantFiles(t *testing.T, dir string, want ...string) {
	t.Helper()
	if got, err := filepath.Glob(filepath.Join(dir, "*")); err != nil || !slices.Equal(got, want) {
		t.Errorf("files %q, %v; want %q", got, err, want)
	}
}

func TestUnusedLogsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	b := openUnwatched(t, dir)
	r := b.replica
	b.compact(r.at, r.state.View(), nil) // no newer than the current log
	assert.ErrorIs(t, r.replaceLog(), errOldState)
	wantFiles(t, dir, controlPath(dir), logPath(dir, r.at))

	take(t, b, "x", 1)
	for _, leftover := range []string{nextPath(dir, r.at, "order"), nextPath(dir, r.log.start, "7")} {
		require.NoError(t, os.WriteFile(leftover, nil, 0o600))
	}
	old := r.log.file
	b.replace(t)
	wantFiles(t, dir, controlPath(dir), logPath(dir, r.at))
	assert.ErrorIs(t, old.Close(), os.ErrClosed)

	b.control.boot[0]++
	require.NoError(t, b.Close())
	wantFiles(t, dir, controlPath(dir), logPath(dir, mustOpen(t, dir).control.current.Load()))
}

func TestNewLogKeepsRecordsAfterItsSnapshot(t *testing.T) {
	dir := t.TempDir()
	b, other := openUnwatched(t, dir), openUnwatched(t, dir)
	newSession(t, b, 1)
	start, view := b.replica.at, b.replica.state.View()
	take(t, other, "x", 2)
	b.compact(start, view, nil)
	require.Equal(t, start, b.control.current.Load(), "no new log")
	require.Equal(t, api.StatusBusy, take(t, mustOpen(t, dir), "x", 3).Status, "the lock was lost")
}

// The current log stays if no process could read the next one.
//
//fault:unrestorable-snapshot-kept
func TestUnrestorableLogReplacesNothing(t *testing.T) {
	dir := t.TempDir()
	b := openUnwatched(t, dir)
	take(t, b, "x", 1)
	r := b.replica
	current, good, unrestorable := logPath(dir, r.log.start), r.state, fsm.NewAt(api.LevelLatest+1)
	b.compact(r.at, unrestorable.View(), nil)
	wantFiles(t, dir, controlPath(dir), current)
	require.Equal(t, api.StatusBusy, take(t, openUnwatched(t, dir), "x", 2).Status, "the lock was lost")

	r.state = unrestorable
	err := r.replaceLog()
	r.state = good
	require.ErrorIs(t, err, fsmbug.Err)
	require.NotContains(t, err.Error(), "free space", "the disk is blamed")
}

// A panic in the state machine stops the backend, but not the program.
func TestPanicStopsOnlyTheBackend(t *testing.T) {
	b := openUnwatched(t, t.TempDir())
	b.replica.state = new(fsm.State) // which lacks its tables
	open := api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Second, Label: "billing"}
	_, err := b.Do(t.Context(), open)
	require.ErrorIs(t, err, fsmbug.Err)
	require.ErrorContains(t, err, `client="billing"`, "the error does not name the client")
}
