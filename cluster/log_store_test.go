package cluster

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A directory keeps its locks for an offline backup and for a restart, but only with its own store.
//
//fault:other-log-store-accepted
func TestDirectoryKeepsItsLogStore(t *testing.T) {
	t.Parallel()
	for own, other := range map[LogStore]LogStore{LogStoreWAL: LogStoreBoltDB, LogStoreBoltDB: ""} {
		bubble.Run(t, string(own), func(t *testing.T) {
			w := newTestCluster(t, 1, func(c *Config) { c.LogStore = own })
			a := w.leader()
			p := w.open(a, 1000*testTimeout)
			require.NoError(t, a.raft.Snapshot().Error())
			granted := w.do(a, p.acquire("held", api.Forever))
			w.kill(a)

			dir := filepath.Join(w.dir, a.id)
			before := filesIn(t, dir)
			_, err := Open(Config{ID: a.id, DataDir: dir, Listen: "127.0.0.1:0", LogStore: other, Wiring: w.wiring})
			require.ErrorContains(t, err, "set log-store to "+string(own))
			require.NotErrorIs(t, err, failure.ErrDamaged)
			if filesIn(t, dir) != before {
				t.Error("the directory has changed")
			}

			state, damage := salvage(t, dir)
			require.NoError(t, damage)
			require.GreaterOrEqual(t, state.LastToken(), granted.Token)
			w.restart(a)
			w.want(w.leader(), p.release(granted.Grant), api.StatusOK)
		})
	}
}

func TestInvalidLogStore(t *testing.T) {
	c := Config{LogStore: "bolt"}
	require.ErrorContains(t, c.Validate(), `LogStore "bolt": must be wal or boltdb`)
	c = Config{LogStore: LogStoreBoltDB, Voters: 3}
	require.ErrorContains(t, c.Validate(), "LogStore: cannot be used with Voters")
}
