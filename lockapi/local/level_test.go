//go:build linux || darwin

package local

import (
	"errors"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi"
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

// Older programs might still use the directory, so only a reboot raises its level.
func TestDirectoryKeepsItsLevel(t *testing.T) {
	dir := startedAt(t, api.LevelFirst)
	startJob := func(b *Backend) error {
		return backend.ErrorOf(ask(t, b, api.Command{
			Op: api.OpAcquire, Session: newSession(t, b, 2), Seq: 1, Specs: []api.LockSpec{backend.Exclusive("job")},
			Job: &api.JobReport{Name: "job"},
		}))
	}
	b := mustOpen(t, dir)
	require.NoError(t, backend.ErrorOf(take(t, b, "x", 1)))
	err := startJob(b)
	if !errors.Is(err, backend.ErrUnsupported) || !strings.Contains(err.Error(), dir+", and delete it") {
		t.Errorf("a feature of the next level: %v", err)
	}
	b.control.boot[0]++
	require.NoError(t, b.Close())
	require.NoError(t, startJob(mustOpen(t, dir)))
}

// Reporting such a directory as damaged would invite deleting it while its locks are held.
func TestDirectoryOfNewerBuild(t *testing.T) {
	_, err := Open(t.Context(), startedAt(t, api.LevelLatest+1))
	if !errors.Is(err, api.ErrLevel) || !errors.Is(err, backend.ErrInvalid) || errors.Is(err, errDamaged) {
		t.Errorf("%v", err)
	}
}

// The first level knows only the proofs of whole sessions.
func TestChainWorksAtEveryLevel(t *testing.T) {
	for level := api.LevelFirst; level <= api.LevelLatest; level++ {
		c, err := lockapi.New(mustOpen(t, startedAt(t, level)), lockapi.Options{})
		require.NoError(t, err)
		g, err := c.Mutex("x").Acquire(t.Context())
		require.NoError(t, err)
		require.NoError(t, c.Store(lockapi.Within(t.Context(), g.Chain()), "x", "v"))
		require.NoError(t, c.Close(t.Context()))
	}
}
