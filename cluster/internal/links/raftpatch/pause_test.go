package raftpatch

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// A TimeoutNow request that a node reads after a long pause is stale, and is rejected.
func TestStaleTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		go func() {
			for {
				select {
				case rpc := <-b.Consumer():
					rpc.Respond(&raft.TimeoutNowResponse{}, nil)
				case <-t.Context().Done():
					return
				}
			}
		}()
		ask := func() error {
			a.Hurry(testAddress("b").Server())
			return a.TimeoutNow(testAddress("b").Server(), b.LocalAddr(),
				&raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3}}, new(raft.TimeoutNowResponse))
		}
		time.Sleep(b.pauses.threshold)
		require.NoError(t, ask())
		// As after SIGSTOP and SIGCONT: the process last ran long ago.
		b.pauses.checked.Store(int64(time.Since(b.pauses.start) - 2*b.pauses.threshold))
		clustertest.WantError(t, ask(), "was paused")
		time.Sleep(2 * b.pauses.threshold)
		assert.NoError(t, ask(), "later")
	})
}

// The leader's process exits while this node is writing to a slow disk. Another node has requested
// its vote in the meantime, so this node does not campaign.
func TestNoCampaignAgainstACandidate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		go sendEntries(t, a, b, raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 4, PrevLogTerm: 1,
			Entries: entriesFrom(5, 5)}, raft.AppendEntriesResponse{Term: 3, Success: true})
		synctest.Wait() // b's Raft is writing, and accepts no requests
		go sendEntries(t, a, b,
			raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 5, PrevLogTerm: 1, Entries: entriesFrom(6, 6)})
		time.Sleep(b.layer.HeartbeatTimeout)
		go a.RequestVote(testAddress("b").Server(), b.LocalAddr(), &raft.RequestVoteRequest{Term: 4},
			new(raft.RequestVoteResponse))
		time.Sleep(b.layer.HeartbeatTimeout)
		go b.Campaign()
		synctest.Wait()
		for range 2 {
			switch rpc := <-b.Consumer(); rpc.Command.(type) {
			case *raft.TimeoutNowRequest:
				t.Fatal("it campaigns before it votes")
			case *raft.AppendEntriesRequest:
				rpc.Respond(&raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
			case *raft.RequestVoteRequest:
				rpc.Respond(new(raft.RequestVoteResponse), nil)
			}
		}
	})
}
