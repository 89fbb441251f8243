package raftpatch

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
)

// A candidate whose promotion this node has not seen requests a pre-vote and then a vote. Both
// times Raft treats it as a voter, and judges it by its log.
func TestUnknownCandidateIsPresented(t *testing.T) {
	two := newTransports(t, "a", "b")
	a, b := two[0], two[1]
	from := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("unknown"), Addr: []byte(a.LocalAddr())}
	to, at := testAddress("b").Server(), b.LocalAddr()
	answered := make(chan error, 1)
	for _, ask := range []func() error{
		func() error {
			return a.RequestPreVote(to, at, &raft.RequestPreVoteRequest{RPCHeader: from}, new(raft.RequestPreVoteResponse))
		},
		func() error {
			return a.RequestVote(to, at, &raft.RequestVoteRequest{RPCHeader: from}, new(raft.RequestVoteResponse))
		},
	} {
		go func() { answered <- ask() }()
		rpc := <-b.Consumer()
		if id := rpc.Command.(raft.WithRPCHeader).GetRPCHeader().ID; !b.layer.Members.IsServer(string(id)) {
			t.Errorf("%T is from %q, want a voter", rpc.Command, id)
		}
		switch rpc.Command.(type) {
		case *raft.RequestPreVoteRequest:
			rpc.Respond(&raft.RequestPreVoteResponse{}, nil)
		default:
			rpc.Respond(&raft.RequestVoteResponse{}, nil)
		}
		assert.NoError(t, <-answered)
	}
}
