package cluster

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/bubble"
)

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
