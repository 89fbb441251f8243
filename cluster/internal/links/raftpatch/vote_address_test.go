package raftpatch

import (
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// noState is an empty state machine.
type noState struct{}

func (noState) Apply(*raft.Log) any                 { return nil }
func (noState) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("none") }
func (noState) Restore(content io.ReadCloser) error { return content.Close() }

// n1 gets a vote in a term and moves away. n2 moves to n1's old address, and asks for a vote in the
// same term. raft identifies candidates by their address. If the addresses were equal, there could
// be two leaders in that term.
func TestVoteIsNotForAnAddress(t *testing.T) {
	all := newTransports(t, "n1", "n2", "n3")
	var servers []raft.Server
	for _, c := range all {
		servers = append(servers, raft.Server{ID: c.layer.Self.Server(), Address: c.LocalAddr()})
	}
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = testAddress("n3").Server(), hclog.NewNullLogger()
	store, snaps := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	require.NoError(t, raft.BootstrapCluster(conf, store, store, snaps, all[2], raft.Configuration{Servers: servers}))
	voter, err := raft.NewRaft(conf, noState{}, store, store, snaps, all[2])
	require.NoError(t, err)
	defer func() { voter.Shutdown().Error() }()
	ask := func(from *Transport) bool {
		t.Helper()
		id := from.layer.Self.Server()
		q := &raft.RequestVoteRequest{Term: 1000, LastLogIndex: 9, LastLogTerm: 9, LeadershipTransfer: true,
			RPCHeader: raft.RPCHeader{
				ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: from.EncodePeer(id, from.LocalAddr()),
			}}
		var answer raft.RequestVoteResponse
		require.NoError(t, from.RequestVote(conf.LocalID, all[2].LocalAddr(), q, &answer))
		return answer.Granted
	}
	for range 2 {
		if !ask(all[0]) {
			t.Fatal("n1 is not given the vote, or not told twice")
		}
	}
	if ask(all[1]) {
		t.Fatal("one vote for two candidates that were at one address")
	}
}
