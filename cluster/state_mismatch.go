package cluster

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// This file lets a node with a state mismatch consult the other voters. Package machine has the
// rules.

// mismatchPrefix describes a node with an unresolved mismatch. The cause follows it.
const mismatchPrefix = "is not serving until a quorum confirms its state: "

func errMismatch(d *machine.Mismatch) error {
	return fmt.Errorf("cluster: %w: this node %s%w", backend.ErrUnavailable, mismatchPrefix, d.Why)
}

// awaitResolution blocks while this node has an unresolved mismatch. If there was one, it returns
// an error, so that a leader starts over with a new takeover.
func (n *Node) awaitResolution() error {
	d := n.machine.Mismatch()
	if d == nil {
		return nil
	}
	select {
	case <-d.Resolved:
	case <-n.ctx.Done():
	}
	return errMismatch(d)
}

func (n *Node) otherVoters() machine.Voters {
	return machine.Voters{
		Self: n.cfg.ID, IDs: n.voterIDs, Ask: n.askVoter, Digest: n.askDigest,
		AskTakes: member.QueryTimeout(n.cfg.HeartbeatTimeout),
	}
}

func (n *Node) voterIDs() (ids []string) {
	for _, m := range n.members.Voters() {
		ids = append(ids, m.ID)
	}
	return ids
}

// askVoter sends this node's outcome hash to another voter and returns that voter's.
func (n *Node) askVoter(ctx context.Context, id string, own fsm.Check) (machine.Statement, error) {
	r, err := n.peers.Query(ctx, id, peers.Request{Kind: peers.RequestCompare, Check: own})
	return machine.Statement{Check: r.Check, Witness: r.Witness}, err
}

// askDigest returns another voter's state digest at an index.
func (n *Node) askDigest(ctx context.Context, id string, at api.Index) (uint64, error) {
	r, err := n.peers.Query(ctx, id, peers.Request{Kind: peers.RequestDigest, Check: fsm.Check{Index: at}})
	return r.Check.Hash, err
}
