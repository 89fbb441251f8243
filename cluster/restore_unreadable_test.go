package cluster

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A brokenUpload is a backup that calls a function instead of delivering its first byte.
type brokenUpload func()

func (f brokenUpload) Read([]byte) (int, error) {
	f()
	return 0, io.ErrUnexpectedEOF
}

//fault:grants-while-reading-backup
func TestUnreadableBackupStopsAnUnusedCluster(t *testing.T) {
	bubble.Test(t, testUnreadableBackupStopsAnUnusedCluster)
}

func testUnreadableBackupStopsAnUnusedCluster(t *testing.T) {
	old, w := newTestCluster(t, 1, nil), newTestCluster(t, 1, nil)
	file, a := old.save(old.leader()), w.leader()
	broken := brokenUpload(func() { assert.True(t, a.machine.View().Unrestored(), "it grants while it reads") })
	for _, from := range []io.Reader{broken, bytes.NewReader(file[:len(file)-1])} {
		_, err := a.RestoreSnapshot(t.Context(), from, admin.Restore{})
		require.ErrorIs(t, err, backend.ErrInvalid)
		require.ErrorIs(t, err, errAwaitsBackup, "it does not say how to continue")
		require.ErrorIs(t, a.Health(), errAwaitsBackup)
	}
	_, err := a.RestoreSnapshot(t.Context(), bytes.NewReader(file), admin.Restore{ClientsStopped: true})
	require.NoError(t, err)
	w.want(a, w.open(a, lockapi.DefaultTTL).acquire("x", 0), api.StatusOK)
}

func TestUnreadableBackupLeavesAUsedClusterAlone(t *testing.T) {
	bubble.Test(t, testUnreadableBackupLeavesAUsedClusterAlone)
}

func testUnreadableBackupLeavesAUsedClusterAlone(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	p := w.open(a, lockapi.DefaultTTL)
	for _, force := range []bool{false, true} {
		w.want(a, p.release(w.do(a, p.acquire("x", 0)).Grant), api.StatusOK)
		_, err := a.RestoreSnapshot(t.Context(), strings.NewReader("text"), admin.Restore{Force: force})
		require.ErrorIs(t, err, backend.ErrInvalid)
		require.NotErrorIs(t, err, errAwaitsBackup)
		require.NoError(t, a.Health())
	}
}

// A fleet whose restore was interrupted still moves its votes, so a rollout does not end it.
//
//fault:interrupted-restore-stops-the-planner
func TestPartlyRestoredFleetHandsOver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		all := startFleetIn(t, 2031, 2031, 2031)
		kit.WaitFor(t, "three voters", func() bool { return len(all[0].voterIDs()) == 3 })
		first := api.Command{Op: api.OpRecover, Nonce: api.Nonce{Hi: 1}, Past: new(api.Past), Floor: 1, MaxHold: api.Forever}
		require.NoError(t, all[0].recoverPart(t.Context(), first))
		for _, n := range all[:2] {
			require.NoError(t, n.lifecycle.(fleetLifecycle).leave(t.Context()))
		}
		require.ErrorIs(t, all[2].Health(), errPartlyRestored)
	})
}
