package cluster

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// rejectPoison is a Restore with a bug: it rejects every state in which "poison" is held.
func rejectPoison(snapshot io.Reader) error {
	state, err := fsm.Restore(snapshot)
	if err == nil && len(state.View().Lock("poison").Holders) > 0 {
		return fsmbug.Err
	}
	return err
}

// A node gives up nothing for a snapshot that cannot be restored. So a follower that has fallen
// behind catches up, and the node restarts. It then reports the problem again.
func TestUnrestorableSnapshotCostsNothing(t *testing.T) {
	bubble.Test(t, testUnrestorableSnapshotCostsNothing)
}

func testUnrestorableSnapshotCostsNothing(t *testing.T) {
	w := newTestClusterWith(t, 3, func(c *Config) { c.TrailingLogs, c.SnapshotBytes = 1, 1 },
		func(w *testCluster) { w.verifySnapshot = rejectPoison })
	leader, follower := w.leaderAndFollower()
	p := w.open(leader, time.Hour)
	w.kill(follower)
	poison := w.do(leader, p.acquire("poison", 0))
	reports := func(c *testNode) func() bool {
		return func() bool { return strings.Contains(c.ownHealth().Condition.Snapshot, "cannot be restored") }
	}
	w.until("the leader's report", reports(leader))
	w.want(leader, p.acquire("later", 0), api.StatusOK)
	require.Error(t, leader.raft.Snapshot().Error(), "a snapshot was taken")
	require.Less(t, api.Index(leader.storage.SnapshotIndex()), poison.Index, "a snapshot has the poison")
	for range 2 {
		w.restart(follower)
		w.until("the follower's report", reports(follower))
		w.until("the follower to catch up", func() bool { return len(follower.machine.View().Lock("later").Holders) > 0 })
		w.kill(follower)
	}
}

// makeUnrestorable renames a lock in a snapshot, but not in its grant, and corrects the checksums.
func makeUnrestorable(t *testing.T, snapshot, lock string) {
	t.Helper()
	contentPath, metaPath := filepath.Join(snapshot, "state.bin"), filepath.Join(snapshot, "meta.json")
	content, err := os.ReadFile(contentPath)
	require.NoError(t, err)
	content[bytes.Index(content, []byte(lock))]++
	start, end := bytes.Index(content, []byte("lockdsnp")), len(content)-crc32.Size
	binary.LittleEndian.PutUint32(content[end:], crc32.Checksum(content[start:end], crc32.MakeTable(crc32.Castagnoli)))
	text, err := os.ReadFile(metaPath)
	require.NoError(t, err)
	var meta map[string]any
	require.NoError(t, json.Unmarshal(text, &meta))
	meta["CRC"] = binary.BigEndian.AppendUint64(nil, crc64.Checksum(content, crc64.MakeTable(crc64.ECMA)))
	text, err = json.Marshal(meta)
	require.NoError(t, errors.Join(err, os.WriteFile(metaPath, text, 0o600), os.WriteFile(contentPath, content, 0o600)))
}

// A build that rejects an earlier build's snapshot does not call it damaged. A fleet's recovery
// keeps what precedes it.
func TestIntactSnapshotIsNotDamaged(t *testing.T) { bubble.Test(t, testIntactSnapshotIsNotDamaged) }

func testIntactSnapshotIsNotDamaged(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	p := w.open(a, time.Hour)
	w.do(a, p.acquire("early", 0))
	require.NoError(t, a.raft.Snapshot().Error())
	w.do(a, p.acquire("poison", 0))
	taken := a.raft.Snapshot()
	require.NoError(t, taken.Error())
	meta, content, err := taken.Open()
	require.NoError(t, err)
	require.NoError(t, content.Close())
	cfg := a.cfg
	makeUnrestorable(t, filepath.Join(cfg.DataDir, datadir.SnapshotDir, meta.ID), "poison")

	w.kill(a)
	log := filepath.Join(cfg.DataDir, datadir.LogDir)
	require.NoError(t, os.Rename(log, log+"-away")) // it would make up for the snapshot
	var saved bytes.Buffer
	salvaged, err := backup.SaveDataDir(cfg.DataDir, &saved)
	assert.ErrorIs(t, salvaged.Damage, ErrBug)
	require.NoError(t, errors.Join(err, os.Rename(log+"-away", log)))
	_, state, err := backup.Read(&saved)
	require.NoError(t, err)
	_, held, _ := state.Sizes()
	assert.Equal(t, 1, held, "locks in the backup")

	_, err = Open(Config{ID: cfg.ID, DataDir: cfg.DataDir, Listen: a.address, ClusterKey: w.key, Wiring: w.wiring})
	assert.ErrorIs(t, err, ErrBug)
	require.NotErrorIs(t, err, ErrCorrupt, "it is reported as corrupt")
}
