//go:build nextlevel && (linux || darwin)

package local

import (
	"fmt"
	"testing"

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
	require.Equal(t, api.LevelFirst, b.level)
	err := backend.ErrorOf(take(t, b, "next-level", 1))
	require.ErrorIs(t, err, backend.ErrUnsupported)
	require.ErrorContains(t, err, fmt.Sprintf("%s, add ?level=%d", dir, api.LevelLatest))

	b.control.boot[0]++
	require.NoError(t, b.Close())
	require.Equal(t, api.LevelFirst, mustOpen(t, dir).level, "after a reboot")
}

// Older programs might still use the directory, so a URL raises its level only after a reboot.
func TestUpgradeWaitsForAReboot(t *testing.T) {
	dir := startedAt(t, api.LevelFirst)
	b := openLevel(t, dir, api.LevelLatest)
	require.Contains(t, b.Capabilities().Caveat, fmt.Sprintf("feature level 1, not %d", api.LevelLatest))
	require.NoError(t, backend.ErrorOf(take(t, b, "x", 1)))
	require.ErrorIs(t, backend.ErrorOf(take(t, b, "next-level", 2)), backend.ErrUnsupported)

	b.control.boot[0]++
	require.NoError(t, b.Close())
	b = openLevel(t, dir, api.LevelLatest)
	require.NotContains(t, b.Capabilities().Caveat, "feature level")
	require.NoError(t, backend.ErrorOf(take(t, b, "next-level", 3)))
	require.Equal(t, api.LevelLatest, mustOpen(t, dir).level, "for a program that asks for less")
}
