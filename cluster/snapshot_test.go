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
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A snapshot after many small entries leaves them in the log, for followers that lag.
func TestSnapshotByCountKeepsItsEntries(t *testing.T) {
	bubble.Test(t, testSnapshotByCountKeepsItsEntries)
}

func testSnapshotByCountKeepsItsEntries(t *testing.T) {
	kit.Large(t)
	w := newTestCluster(t, 1, nil)
	c := w.leader()
	kept := make(chan uint64, 1)
	onSnapshot := func() { kept <- c.raft.ReloadableConfig().TrailingLogs }
	c.stateMachine.onSnapshot.Store(&onSnapshot)
	facts := c.machine.Facts()
	empty := fsm.SealEntry(fsm.AppendEntryHeader(nil), facts.Term, facts.Now, 0, fsm.Check{}, 0)
	const writers = 64 // so that entries share fsyncs
	var writing sync.WaitGroup
	for range writers {
		writing.Go(func() {
			for range machine.SnapshotEntries / writers {
				assert.NoError(t, c.raft.Apply(empty, 0).Error())
			}
		})
	}
	writing.Wait()
	w.until("a snapshot", func() bool { return len(kept) > 0 })
	assert.EqualValues(t, machine.SnapshotEntries, <-kept, "trailing entries")
	w.until("the configured number of trailing entries", func() bool {
		return c.raft.ReloadableConfig().TrailingLogs == trailingLogsDefault
	})
}

func TestLowDiskOverridesASnapshotsTrailingEntries(t *testing.T) {
	bubble.Test(t, testLowDiskOverridesASnapshotsTrailingEntries)
}

func testLowDiskOverridesASnapshotsTrailingEntries(t *testing.T) {
	n := openEmpty(t, Config{})
	n.changeRetention(func(r *retention) { r.diskLow, r.wanted = true, machine.SnapshotEntries })
	assert.EqualValues(t, lowTrailingLogs, n.raft.ReloadableConfig().TrailingLogs, "trailing entries")
}

// One voter is down, and another takes longer than a lease to install a snapshot. The leader must
// stay the leader.
func TestLeaderStaysWhileAFollowerInstallsASnapshot(t *testing.T) {
	bubble.Test(t, testLeaderStaysWhileAFollowerInstallsASnapshot)
}

func testLeaderStaysWhileAFollowerInstallsASnapshot(t *testing.T) {
	w, leader, behind, p := newLaggingCluster(t)
	require.NoError(t, leader.raft.Snapshot().Error())
	installs, over := make(chan struct{}, 10), make(chan struct{})
	hold := func() {
		installs <- struct{}{}
		<-over
	}
	behind.stateMachine.onRestore.Store(&hold)
	release := sync.OnceFunc(func() { close(over) })
	defer release()
	w.partition()
	w.until("a snapshot to be restored", func() bool { return len(installs) > 0 })

	for _, c := range w.all() {
		if c != leader && c != behind {
			w.kill(c)
		}
	}
	proposer, down := leader.leadership.Current().Proposer, time.Now()
	a := w.submit(leader, p.acquire("n", 0))
	w.until("two leases to pass", func() bool { return time.Since(down) > 2*leader.cfg.HeartbeatTimeout })
	if len(a.responses()) != 0 {
		t.Errorf("committed by one node: %+v", a.responses())
	}
	release()
	a.wantOK()
	if leader.leadership.Current().Proposer != proposer {
		t.Error("it did not lead all the time")
	}
	if len(installs) != 1 {
		t.Errorf("sent %d times", len(installs))
	}
}

// newLaggingCluster returns a cluster with a partitioned follower, which is so far behind that it
// needs the leader's next snapshot, and a session.
func newLaggingCluster(t *testing.T) (w *testCluster, leader, behind *testNode, p *testSession) {
	w = newTestCluster(t, 3, func(c *Config) { c.TrailingLogs = 1 })
	leader, behind = w.leaderAndFollower()
	p = w.open(leader, time.Minute)
	w.partition(behind)
	for range 20 {
		w.do(leader, p.next(api.Command{Op: api.OpRelease, Grant: 1 << 40}))
	}
	return w, leader, behind, p
}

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

// A follower that has installed a snapshot knows that it has its entries, so it does not install a
// delayed duplicate. Before the install, it knows that it needs the snapshot.
func TestHasEntry(t *testing.T) { bubble.Test(t, testHasEntry) }

func testHasEntry(t *testing.T) {
	w, leader, behind, p := newLaggingCluster(t)
	snapshot := leader.raft.Snapshot()
	require.NoError(t, snapshot.Error())
	meta, content, err := snapshot.Open()
	require.NoError(t, err)
	_ = content.Close()
	if behind.storage.HasEntry(meta.Index, meta.Term) {
		t.Error("the follower needs no snapshot")
	}
	w.partition()
	g := w.do(leader, p.acquire("n", 0))
	w.until("the follower has caught up", func() bool {
		return behind.Err() != nil || behind.machine.AppliedIndex() >= g.Index
	})
	require.NoError(t, behind.Err(), "the follower stopped after it had installed a snapshot")
	if !behind.storage.HasEntry(meta.Index, meta.Term) ||
		!behind.storage.HasEntry(uint64(g.Index), leader.raft.CurrentTerm()) {
		t.Error("the follower does not know what it has")
	}
	if behind.storage.HasEntry(uint64(g.Index), leader.raft.CurrentTerm()+1) {
		t.Error("it mistakes another leader's entry for a snapshot's")
	}
}

// A follower has installed a snapshot and stored entries after it, but its response was lost. The
// leader resends the entries, and the follower still recognizes that they follow its log.
func TestEntriesResentAfterASnapshot(t *testing.T) {
	bubble.Test(t, testEntriesResentAfterASnapshot)
}

func testEntriesResentAfterASnapshot(t *testing.T) {
	w, leader, behind, p := newLaggingCluster(t)
	require.NoError(t, leader.raft.Snapshot().Error())
	installed := uint64(behind.machine.AppliedIndex()) + 10
	w.partition()
	w.until("the follower has the snapshot", func() bool { return uint64(behind.machine.AppliedIndex()) > installed })
	first, last := w.do(leader, p.acquire("n", 0)), w.do(leader, p.acquire("m", 0))
	w.until("the follower has caught up", func() bool { return behind.machine.AppliedIndex() >= last.Index })
	before := behind.storage.SnapshotIndex()
	if before < installed || before >= uint64(first.Index) {
		t.Fatalf("its snapshot goes up to %d", before)
	}
	at, _ := leader.members.Member(behind.id)
	self, _ := leader.members.Member(leader.id)
	q := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(self.Server()), Addr: []byte(self.Raft()),
		},
		Term: leader.raft.CurrentTerm(), PrevLogEntry: before, PrevLogTerm: leader.raft.CurrentTerm(),
	}
	var a raft.AppendEntriesResponse
	if err := leader.raftTransport.AppendEntries(at.Server(), at.Raft(), q, &a); err != nil || !a.Success {
		t.Errorf("got %+v, %v; want success", a, err)
	}
}
