//go:build nextlevel && (linux || darwin)

package local

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func openLevel(t *testing.T, dir string, level api.Level) *Backend {
	b, err := backend.Open(t.Context(), fmt.Sprintf("local://%s?level=%d", dir, level))
	require.NoError(t, err)
	t.Cleanup(func() { _ = b.Close() })
	return b.(*Backend)
}

// Which build starts first after a reboot must not decide whether the older ones can start.
func TestUpgradeDoesNotRaiseANewDirectory(t *testing.T) {
	dir := t.TempDir()
	b := mustOpen(t, dir)
	require.Equal(t, api.LevelReleased, b.level)
	err := backend.ErrorOf(take(t, b, "next-level", 1))
	require.ErrorIs(t, err, backend.ErrUnsupported)
	require.ErrorContains(t, err, fmt.Sprintf("%s, add ?level=%d", dir, api.LevelLatest))

	b.control.boot[0]++
	require.NoError(t, b.Close())
	require.Equal(t, api.LevelReleased, mustOpen(t, dir).level, "after a reboot")
}

// Each Open counts as a user, even in one process.
func TestUpgradeWaitsForOtherUsers(t *testing.T) {
	dir := t.TempDir()
	user := mustOpen(t, dir)
	b := openLevel(t, dir, api.LevelLatest)
	require.Contains(t, b.Capabilities().Caveat,
		fmt.Sprintf("keeps feature level %d, not %d", api.LevelReleased, api.LevelLatest))
	require.Contains(t, b.Capabilities().Caveat, "stop them all")
	require.NoError(t, backend.ErrorOf(take(t, user, "x", 1)))
	require.ErrorIs(t, backend.ErrorOf(take(t, b, "x", 2)), backend.ErrNotAcquired)
	require.ErrorIs(t, backend.ErrorOf(take(t, b, "next-level", 3)), backend.ErrUnsupported)
	require.NoError(t, errors.Join(user.Close(), b.Close()))

	b = mustOpen(t, dir)
	require.Equal(t, api.LevelReleased, b.level, "the URL does not ask for more")
	require.NoError(t, b.Close())

	b = openLevel(t, dir, api.LevelLatest)
	require.NotContains(t, b.Capabilities().Caveat, "feature level")
	require.NoError(t, backend.ErrorOf(take(t, b, "next-level", 4)))
	require.NoError(t, b.Close())
	require.Equal(t, api.LevelLatest, openLevel(t, dir, api.LevelFirst).level, "for a program that asks for less")
}

// If each saw the others as users, programs that restart together would never raise the level.
func TestUpgradeByProgramsThatStartTogether(t *testing.T) {
	dir := startedAt(t, api.LevelFirst)
	var opening sync.WaitGroup
	for range 8 {
		opening.Go(func() {
			b, err := openAt(t.Context(), dir, api.LevelLatest)
			if assert.NoError(t, err) {
				t.Cleanup(func() { _ = b.Close() })
				assert.Equal(t, api.LevelLatest, b.level)
			}
		})
	}
	opening.Wait()
}

// An older build must find the level in the snapshot: it would take a record for damage.
func TestUpgradeLeavesOnlyASnapshot(t *testing.T) {
	dir := t.TempDir()
	b := mustOpen(t, dir)
	take(t, b, "x", 1)
	require.NoError(t, b.Close())
	b = unwatch(openLevel(t, dir, api.LevelLatest))
	start := b.control.current.Load()
	require.Equal(t, start, b.control.published.Load())
	logs, err := filepath.Glob(filepath.Join(dir, "*.*"))
	require.NoError(t, err)
	require.Equal(t, []string{logPath(dir, start)}, logs)

	take(t, b, "y", 2)
	b.control.lock()
	b.mu.Lock()
	err = b.control.flush(b.replica.log) // a stale tail would overwrite the snapshot
	b.mu.Unlock()
	b.control.unlock()
	require.NoError(t, err)
	require.Equal(t, api.StatusBusy, take(t, mustOpen(t, dir), "y", 3).Status)
}

// Both processes have died, one of them with the order lock. Only the leased session has a client.
func TestUpgradeKeepsALeasedSession(t *testing.T) {
	dir := t.TempDir()
	bridge, other := unwatch(openLeased(t, dir)), openUnwatched(t, dir)
	holder := newSession(t, bridge, 1)
	held := ask(t, bridge, api.Command{Op: api.OpAcquire, Session: holder, Seq: 1, Specs: onlyX})
	take(t, other, "y", 2)
	other.control.lock()
	bridge.control.unlockSlot()
	other.control.unlockSlot()

	b := openLevel(t, dir, api.LevelLatest)
	require.Equal(t, api.LevelLatest, b.level)
	require.Equal(t, api.StatusBusy, take(t, b, "x", 3).Status)
	require.Equal(t, api.StatusOK, take(t, b, "y", 4).Status)
	ask(t, openLeased(t, dir), api.Command{Op: api.OpRelease, Session: holder, Seq: 2, Grant: held.Grant})
	require.Equal(t, api.StatusOK, take(t, b, "x", 5).Status)
}

func TestUpgradeOnAFullDisk(t *testing.T) {
	dir := t.TempDir()
	bridge := openLeased(t, dir)
	take(t, bridge, "x", 1)
	require.NoError(t, bridge.Close())
	var b *Backend
	withFullDisk(t, func() { b = openLevel(t, dir, api.LevelLatest) })
	require.Equal(t, api.LevelReleased, b.level)
	require.Contains(t, b.Capabilities().Caveat, "next log")
	require.Equal(t, api.StatusBusy, take(t, b, "x", 2).Status)
}

// A reboot resets the directory, to the level that the first program asks for.
func TestUpgradeAfterAReboot(t *testing.T) {
	dir := rebooted(t)
	b := openLevel(t, dir, api.LevelLatest)
	require.Equal(t, api.LevelLatest, b.level)
	b.control.boot[0]++
	require.NoError(t, b.Close())
	require.Equal(t, api.LevelReleased, mustOpen(t, dir).level)
}
