//go:build nextlevel && (linux || darwin)

package local

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Older programs might still use the directory, so only a reboot raises its level.
func TestUpgradeWaitsForAReboot(t *testing.T) {
	dir := startedAt(t, api.LevelFirst)
	b := mustOpen(t, dir)
	require.NoError(t, backend.ErrorOf(take(t, b, "x", 1)))
	err := backend.ErrorOf(take(t, b, "next-level", 2))
	if !errors.Is(err, backend.ErrUnsupported) || !strings.Contains(err.Error(), dir+", and delete it") {
		t.Errorf("a command of the next level: %v, want advice to delete the directory", err)
	}
	b.control.boot[0]++
	require.NoError(t, b.Close())
	require.NoError(t, backend.ErrorOf(take(t, mustOpen(t, dir), "next-level", 3)))
}
