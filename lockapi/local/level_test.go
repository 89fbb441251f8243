//go:build linux || darwin

package local

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// startedAt returns a directory as a build of another feature level leaves it.
func startedAt(t *testing.T, level api.Level) (dir string) {
	dir = t.TempDir()
	b := mustOpen(t, dir)
	start := b.control.current.Load()
	require.NoError(t, b.Close())
	log, err := createLog(logPath(dir, start), start, fsm.NewAt(level).View(), nil)
	require.NoError(t, err)
	log.close()
	return dir
}

// Reporting such a directory as damaged would invite deleting it while its locks are held.
func TestDirectoryOfNewerBuild(t *testing.T) {
	_, err := Open(t.Context(), startedAt(t, api.LevelLatest+1))
	if !errors.Is(err, api.ErrLevel) || !errors.Is(err, backend.ErrInvalid) || errors.Is(err, errDamaged) {
		t.Errorf("got %v; want ErrLevel and ErrInvalid, and no damage", err)
	}
}

// A URL with a level that cannot be served leaves nothing behind.
func TestInvalidLevel(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "locks")
	tooHigh := fmt.Sprint("level=", api.LevelLatest+1)
	for _, query := range []string{"level=0", "level=", "level=new", "level=1&level=1", "level=1&x=1", tooHigh} {
		_, err := backend.Open(t.Context(), "local://"+dir+"?"+query)
		require.ErrorIs(t, err, backend.ErrInvalid, query)
		require.Equal(t, query == tooHigh, errors.Is(err, api.ErrLevel), query)
		require.NoDirExists(t, dir, query)
	}
}

// A build whose state machine differs would derive other holders from the same log.
func TestDirectoryOfAnotherFormat(t *testing.T) {
	dir := t.TempDir()
	mustOpen(t, dir).control.magic[7]++
	_, err := Open(t.Context(), dir)
	if !errors.Is(err, api.ErrFormat) || !errors.Is(err, backend.ErrInvalid) {
		t.Errorf("%v, want a refusal of the format version", err)
	}
}
