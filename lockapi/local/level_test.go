//go:build linux || darwin

package local

import (
	"errors"
	"fmt"
	"os"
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

// The other process would keep applying the log at the old level. Every build lacks the level that
// this test asks for, so a raise that begins fails, with another warning.
//
//fault:level-raised-under-a-user
func TestNoRaiseWhileInUse(t *testing.T) {
	dir := t.TempDir()
	warning := func() string {
		b, err := openAt(t.Context(), dir, api.LevelLatest+1)
		require.NoError(t, err)
		defer b.Close()
		return b.Capabilities().Caveat
	}
	user := mustOpen(t, dir)
	require.Contains(t, warning(), errInUse.Error())
	require.NoError(t, user.Close())
	require.Contains(t, warning(), "has refused the level")
}

// A build whose state machine differs would derive other holders from the same log. The magics are
// those of all earlier formats.
func TestDirectoryOfAnEarlierFormat(t *testing.T) {
	for _, magic := range []string{
		"lockd-l3", "lockd-l5", "lockd-l<",
		"lkdl\x01\xe8\x43\xac", "lkdl\x01\xc7\x52\x9e", "lkdl\x01\x5e\xc6\x92", "lkdl\x01\xd3\x91\x5c",
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(controlPath(dir), []byte(magic+"its fields"), 0o600))
		require.NoError(t, os.WriteFile(logPath(dir, 8), []byte("its values"), 0o600))
		before := contents(t, dir)
		_, err := Open(t.Context(), dir)
		require.ErrorIs(t, err, api.ErrFormat, "%q", magic)
		require.ErrorIs(t, err, backend.ErrInvalid)
		require.ErrorContains(t, err, `copy its values with that build's "lockd value"`)
		require.Equal(t, before, contents(t, dir), "%q", magic)
	}
}
