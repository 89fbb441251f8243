package raftpatch

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/wait"
)

// A lossyNetwork loses the entries that node a sends to some nodes. It delays the pre-votes that
// node x is granted, and loses all other nodes' requests for pre-votes.
type lossyNetwork struct {
	ctx      context.Context
	unheard  atomic.Pointer[[]string]
	preVoted chan struct{} // capacity 1: x has been granted a pre-vote
	deliver  chan struct{} // closed to let x receive its pre-votes
}

// startLossyRafts starts the servers. Node a never notices that it has lost contact, like a leader
// whose main loop checks its lease late.
func startLossyRafts(t *testing.T, servers []raft.Server) (*testRafts, *lossyNetwork) {
	network := &lossyNetwork{ctx: t.Context(), preVoted: make(chan struct{}, 1), deliver: make(chan struct{})}
	network.lose()
	connect := func(n *testRaft, c *raft.Config) raft.Transport {
		if n.id == "a" {
			c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = time.Minute, time.Minute, time.Minute
		}
		return lossyTransport{n.trans, network, n.id}
	}
	return startMembers(t, servers, func(*Options) {}, connect), network
}

// lose sets the nodes that a's entries do not reach.
func (n *lossyNetwork) lose(to ...string) { n.unheard.Store(&to) }

// A lossyTransport is a node's end of a lossyNetwork.
type lossyTransport struct {
	*Transport
	network *lossyNetwork
	id      string
}

var errDropped = errors.New("dropped by the network")

func (l lossyTransport) AppendEntries(
	id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) error {
	if l.id == "a" && slices.Contains(*l.network.unheard.Load(), member.ParseServerAddress(at).ID) {
		return errDropped
	}
	return l.Transport.AppendEntries(id, at, q, a)
}

func (lossyTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (l lossyTransport) RequestPreVote(
	id raft.ServerID, at raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse,
) error {
	if l.id != "x" {
		return errDropped
	}
	err := l.Transport.RequestPreVote(id, at, q, a)
	if err == nil && a.Granted {
		wait.Wake(l.network.preVoted)
		wait.For(l.network.ctx, l.network.deliver, time.Hour)
	}
	return err
}
