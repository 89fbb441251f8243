package cluster

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// This file connects a node that is in doubt about its state with the other voters. The rules are
// in package machine.

// inDoubt says what a node does while it is in doubt, before the reason.
const inDoubt = "answers nothing until a majority has the same state: "

func errInDoubt(d *machine.Doubt) error {
	return fmt.Errorf("cluster: %w: this node %s%w", backend.ErrUnavailable, inDoubt, d.Why)
}

func (n *Node) inDoubt() bool { return n.machine.Doubt() != nil }

// awaitVerdict waits while this node is in doubt. If it was, it returns an error: a leader then begins with a new takeover.
func (n *Node) awaitVerdict() error {
	d := n.machine.Doubt()
	if d == nil {
		return nil
	}
	select {
	case <-d.Settled:
	case <-n.ctx.Done():
	}
	return errInDoubt(d)
}

func (n *Node) otherVoters() machine.Voters {
	return machine.Voters{Self: n.cfg.ID, IDs: n.voterIDs, Ask: n.askVoter, Digest: n.askDigest}
}

func (n *Node) voterIDs() (ids []string) {
	for _, m := range n.members.Voters() {
		ids = append(ids, m.ID)
	}
	return ids
}

// askVoter tells another voter what this node says about its outcomes, and asks what that one says.
func (n *Node) askVoter(ctx context.Context, id string, own fsm.Check) (machine.Statement, error) {
	r, err := n.peers.Query(ctx, id, peers.RequestCompare, own)
	return machine.Statement{Check: r.Check, Witness: r.Witness}, err
}

// askDigest asks another voter for the digest of its state after an entry.
func (n *Node) askDigest(ctx context.Context, id string, at fsm.Index) (uint64, error) {
	r, err := n.peers.Query(ctx, id, peers.RequestDigest, fsm.Check{Index: at})
	return r.Check.Hash, err
}
