package raftpatch

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
)

// A node that is not eligible requests neither pre-votes nor votes, and refuses to take over.
//
//fault:non-voter-leads
func TestIneligibleNodeDoesNotCampaign(t *testing.T) {
	for want, disqualify := range map[error]func(*Transport){
		errDiskFull:  func(a *Transport) { diskOf(a).space.Full = true },
		errMisplaced: func(a *Transport) { a.layer.Misplaced = func() bool { return true } },
		errNotVoter:  func(a *Transport) { setMembers(t, a, append(voters("b"), nonVoter("a"))...) },
	} {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		disqualify(a)
		require.NoError(t, b.Close()) // a request that is sent fails in another way
		id, at := testAddress("b").Server(), b.LocalAddr()
		assert.ErrorIs(t, a.RequestPreVote(id, at, &raft.RequestPreVoteRequest{}, new(raft.RequestPreVoteResponse)), want)
		assert.ErrorIs(t, a.RequestVote(id, at, &raft.RequestVoteRequest{}, new(raft.RequestVoteResponse)), want)
		assert.ErrorIs(t, a.takeOver(0, nil, raft.RPC{}), want)
	}
}

func TestNodeWithLittleSpaceDoesNotTakeOver(t *testing.T) {
	two := newTransports(t, "a", "b")
	a, b := two[0], two[1]
	diskOf(b).space.Low = true
	err := a.TimeoutNow(testAddress("b").Server(), b.LocalAddr(), &raft.TimeoutNowRequest{}, new(raft.TimeoutNowResponse))
	clustertest.WantError(t, err, errDiskLow.Error())
}

// A request to campaign passes the transport just before Raft stores the node's demotion.
//
//fault:non-voter-leads
func TestNonVoterNeverLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startRafts(t, "a", "b", "c", "d")
		leader := w.leader(w.all...)
		demoted := w.but(leader)[0]
		require.NoError(t, leader.DemoteVoter(testAddress(demoted.id).Server(), 0, 0).Error())
		time.Sleep(testHeartbeat)
		demoted.trans.requests <- raft.RPC{
			Command:  &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}},
			RespChan: make(chan raft.RPCResponse, 1),
		}
		time.Sleep(10 * testHeartbeat)
		require.NotSame(t, demoted, w.leader(w.all...), "a non-voter leads")
	})
}

// The history in the comment of candidacy, on real Raft nodes.
//
//fault:candidate-keeps-its-quorum
func TestCandidateKeepsNoOldQuorum(t *testing.T) {
	for range trials {
		synctest.Test(t, func(t *testing.T) {
			w, network := startLossyRafts(t, append(voters("a", "b", "x"), nonVoter("d"), nonVoter("e")))
			a, x := w.find("a"), w.find("x")
			require.True(t, a.trans.Campaign(), "a does not campaign")
			w.leader(a)
			time.Sleep(testHeartbeat / 2)

			network.lose("b", "x")
			<-network.preVoted
			require.True(t, x.trans.Campaign(), "x does not campaign")
			network.lose()
			for _, s := range voters("d", "e") {
				require.NoError(t, a.AddVoter(s.ID, s.Address, 0, 0).Error())
			}
			for min(x.LastIndex(), w.find("e").LastIndex()) < a.LastIndex() {
				time.Sleep(time.Millisecond)
			}
			network.lose("x", "e")
			write := a.Apply([]byte("acknowledged"), 0)
			require.NoError(t, write.Error())
			term := a.termAt(write.Index())

			close(network.deliver)
			time.Sleep(10 * testHeartbeat)
			require.Equal(t, term, a.termAt(write.Index()), "an acknowledged entry was replaced")
		})
	}
}

// A snapshot that replaces a longer log changes the quorum, but not Raft's last entry. A round that
// has ended does not hinder a transfer in the same term.
func TestVotesNeedThePreVotesRound(t *testing.T) {
	two := newTransports(t, "a", "b")
	a, b := two[0], two[1]
	require.NoError(t, b.Close())
	id, at := testAddress("b").Server(), b.LocalAddr()
	refuses := func(term, lastIndex uint64) bool {
		q := &raft.RequestVoteRequest{Term: term, LastLogIndex: lastIndex}
		return errors.Is(a.RequestVote(id, at, q, new(raft.RequestVoteResponse)), errRoundChanged)
	}
	_ = a.RequestPreVote(id, at, &raft.RequestPreVoteRequest{Term: 5, LastLogIndex: 9}, new(raft.RequestPreVoteResponse))
	require.False(t, refuses(5, 9), "refused although nothing has changed")
	require.True(t, refuses(5, 10), "sent with another log")
	setMembers(t, a, voters("a", "b", "c", "d")...)
	require.True(t, refuses(5, 9), "sent with another quorum")
	require.False(t, refuses(6, 10), "refused in a term without a pre-vote")
	require.ErrorIs(t, a.takeOver(0, nil, raft.RPC{}), errBusy)
	require.False(t, refuses(5, 10), "refused after the round has ended")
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

// x is told to campaign, but a wins that term, sends one heartbeat, and is never heard from again.
// hashicorp/raft 1.7.3 keeps naming it: test/external/findings/raft-losing-candidate-stays.sh.
//
//fault:candidate-keeps-a-leader
func TestCandidateForgetsItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, x := raft.NewInmemTransport("x")
		_, a := raft.NewInmemTransport("a")
		a.Connect("x", x)
		c, store, snapshots := raft.DefaultConfig(), raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		c.LocalID, c.LogOutput = "x", io.Discard
		voters := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "x", Address: "x"}}}
		require.NoError(t, raft.BootstrapCluster(c, store, store, snapshots, x, voters))
		r, err := raft.NewRaft(c, new(raft.MockFSM), store, store, snapshots, x)
		require.NoError(t, err)
		defer func() { _ = r.Shutdown().Error() }()

		from := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a"), Addr: []byte("a")}
		require.NoError(t, a.TimeoutNow("x", "x", &raft.TimeoutNowRequest{RPCHeader: from}, new(raft.TimeoutNowResponse)))
		heartbeat := &raft.AppendEntriesRequest{RPCHeader: from, Term: 2}
		require.NoError(t, a.AppendEntries("x", "x", heartbeat, new(raft.AppendEntriesResponse)))
		_, leader := LeaderOf(r)
		assert.EqualValues(t, "a", leader)
		time.Sleep(time.Minute)
		_, leader = LeaderOf(r)
		assert.Empty(t, leader)
	})
}
