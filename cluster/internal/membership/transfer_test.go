package membership

import (
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/links/raftpatch"
)

// After a transfer, even a failed one, the transport must learn from which entry on it may block
// for the successor again. Otherwise that follower's next outage is subject to Raft's backoff.
func TestTransferEndsItsHurry(t *testing.T) {
	m := newTestManager(t, "C -D")
	var ended atomic.Bool
	m.Transport = raftpatch.New(raftpatch.Options{
		HeartbeatTimeout: heartbeat, Logger: m.Logger,
		Leader: func() (uint64, raft.ServerID, raft.ServerAddress) { return 1, "", "" },
		LastIndex: func() uint64 {
			ended.Store(true)
			return 1
		},
	})
	t.Cleanup(func() { _ = m.Transport.Close() })
	successor, _ := m.Member("d")
	require.NoError(t, m.tryTransfer(t.Context(), successor), "a follower has nothing to transfer")
	require.True(t, ended.Load(), "the successor is still hurried")
}

// A transfer chooses its successor while a change is demoting it.
//
//fault:non-voter-leads
func TestTransferWaitsForAChange(t *testing.T) {
	m := newTestManager(t, "C -D")
	successor, _ := m.Member("d")
	m.raftBusy <- struct{}{} // the change
	require.ErrorIs(t, m.reconfigure(raft.DemoteVoter, successor.ServerAddress), raft.ErrLeadershipTransferInProgress)
	done := make(chan error, 1)
	go func() { done <- m.tryTransfer(t.Context(), successor) }()
	clustertest.Eventually(t, "the transfer to begin", func() bool { return m.transfers.Load() > 0 })
	m.SetRaft(clustertest.StoppedRaft(t,
		raft.Server{ID: successor.Server(), Address: successor.Raft(), Suffrage: raft.Nonvoter}))
	<-m.raftBusy
	require.ErrorIs(t, <-done, ErrNoSuccessor)
}
