package cluster

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A forced release that names a session or a token spares any other holder.
func TestForceReleaseIsConditional(t *testing.T) { bubble.Test(t, testForceReleaseIsConditional) }

func testForceReleaseIsConditional(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	other, held := w.grant("other"), w.grant("x")
	force := func(of api.SessionID, token api.Token) (forced admin.Forced) {
		w.until("a response", func() bool { // requests expire after the process was paused
			var err error
			forced, err = w.leader().ForceRelease(w.ctx(), "x", of, token)
			return err == nil
		})
		return forced
	}
	assert.Equal(t, admin.Forced{}, force(other.Session, 0), "another session")
	assert.Equal(t, admin.Forced{}, force(0, other.Token), "another token")
	assert.Equal(t, admin.Forced{Grants: 1, Token: held.Token}, force(held.Session, held.Token), "the holder")
}

func TestBackupsNameTheirOrigin(t *testing.T) { bubble.Test(t, testBackupsNameTheirOrigin) }

func testBackupsNameTheirOrigin(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	n := w.leader()
	online, offline := bytes.NewBuffer(w.save(n)), new(bytes.Buffer)
	require.NoError(t, n.Abort())
	salvaged, err := backup.SaveDataDir(n.cfg.DataDir, offline)
	require.NoError(t, errors.Join(err, salvaged.Damage))
	for _, file := range []*bytes.Buffer{online, offline} {
		origin, _, err := backup.Read(file)
		require.NoError(t, err)
		if origin.ClusterID != n.identity.ClusterID().String() || origin.Node != "a" || origin.SavedAt.IsZero() {
			t.Errorf("got %+v; want this cluster, node a and a time", origin)
		}
	}
}

func TestInvalidRestoresAreNotSent(t *testing.T) { bubble.Test(t, testInvalidRestoresAreNotSent) }

func testInvalidRestoresAreNotSent(t *testing.T) {
	n := openEmpty(t, Config{})
	require.NoError(t, n.Abort())
	for what, o := range map[string]admin.Restore{
		"high token":   {NoBackup: true, MinToken: api.FloorLimit + 1},
		"negative TTL": {NoBackup: true, LongestTTL: -1},
		"long TTL":     {NoBackup: true, LongestTTL: time.Duration(api.TTLMax) + 1},
	} {
		_, err := n.internal().RestoreSnapshot(t.Context(), strings.NewReader("text"), o)
		assert.ErrorIs(t, err, backend.ErrInvalid, what)
	}
}

// A restore with other arguments must not be deduplicated as a retry of an earlier one.
func TestOnlyTheSameRestoreIsARetry(t *testing.T) {
	nonce := func(cluster string, o admin.Restore) api.Nonce {
		commands, _ := backup.Recovery(cluster, fsm.New(), o)
		return commands[0].Nonce
	}
	first := nonce("old", admin.Restore{})
	assert.Equal(t, first, nonce("old", admin.Restore{}), "a retry")
	require.NotEqual(t, first, nonce("other", admin.Restore{}), "the cluster is ignored")
	require.NotEqual(t, first, nonce("old", admin.Restore{MinToken: 9}), "the token is ignored")
	require.NotEqual(t, first, nonce("old", admin.Restore{LongestTTL: time.Hour}), "the TTL is ignored")
}
