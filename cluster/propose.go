package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// This file connects the leader's proposer to the node and to Raft.

func (n *Node) proposers() leader.Proposers {
	// When a proposer ends, the other nodes must learn that their pending commands may be lost.
	return leader.Proposers{New: n.newProposer, OnEnd: n.server.RefuseAll}
}

func (n *Node) newProposer() *leader.Proposer {
	return leader.NewProposer(leader.Options{
		Machine: n.machine, Propose: n.propose, Writing: n.storage.Writing, Now: n.unslewed,
		HeartbeatTimeout: n.cfg.HeartbeatTimeout, Floor: n.leaderFloor(),
		Fail: n.fail, LastReading: n.lastReading, OnAwaited: n.announceCommitted, Forming: n.forming,
		Suspended: n.pausesTime,
		OnFull:    func() { n.counters.inboxRefused.Add(1) }, InboxBytes: n.hooks.inboxBytes, Logger: n.cfg.Logger,
	})
}

// pausesTime reports whether machine time must stop for a suspension. It keeps running during a
// grace period and a wind-down, in which no lock can change hands. Otherwise a recovery would wait
// for the lost cluster's leases twice, and a cluster that has found its successor could end no
// session.
func (n *Node) pausesTime() bool {
	return n.suspended() && !n.machine.InGracePeriod() && !n.machine.WindsDown()
}

// routeCommands is the leader.Dependent that sends this node's commands to the leader.
func (n *Node) routeCommands(ctx context.Context, current *leader.Leader) {
	to := forward.Destination{ID: current.ID, Address: current.Address}
	if current.Proposer != nil {
		to.Local = current.Proposer.Inbox
	}
	n.link.Run(ctx, to)
}

// proposeFor adds another node's commands to the inbox. It returns false if this node is not the
// leader or the inbox is full. With no commands, it only reports whether this node is the leader.
func (n *Node) proposeFor(from *forward.Stream, commands []fsm.Encoded) bool {
	current := n.leadership.Current()
	return current.Proposer != nil && current.Proposer.Inbox.PutAll(from, commands)
}

// announceCommitted notifies the other nodes of a committed entry that one of their clients is
// waiting for.
func (n *Node) announceCommitted(at api.Index, term api.Term) {
	n.server.Announce(forward.Committed{Index: at, Term: term})
}

// propose submits an entry to Raft and returns a function that waits until it is applied locally.
// Raft does not check the caller's term: if this node loses and regains leadership while the entry
// is queued, it commits in the new term. Entries therefore carry their proposer's term (T3). A node
// with an unresolved mismatch proposes nothing.
func (n *Node) propose(entry []byte) (wait func() (machine.Applied, error)) {
	if err := n.awaitResolution(); err != nil {
		return func() (machine.Applied, error) { return machine.Applied{}, err }
	}
	// Without a timeout, this would block forever if Raft stopped in the middle of a write.
	start, future := time.Now(), n.raft.Apply(entry, n.cfg.HeartbeatTimeout)
	return func() (machine.Applied, error) { return n.committed(start, future) }
}

// committed waits for an entry that was proposed at start.
func (n *Node) committed(start time.Time, future raft.ApplyFuture) (machine.Applied, error) {
	if err := future.Error(); err != nil {
		if isRefused(err) {
			n.counters.proposalsRetried.Add(1)
			err = fmt.Errorf("%w: %w", leader.ErrRefused, err)
		}
		return machine.Applied{}, err
	}
	latency := time.Since(start)
	n.counters.proposals.observe(latency)
	n.commits.add(latency, n.now())
	n.machine.History.Committed(latency)
	switch out := future.Response().(type) {
	case *machine.Applied:
		// Raft's log cache retains the future, and with it the response, as long as the entry. With
		// 10,000 sessions the outcomes would take 12 MB.
		applied := *out
		*out = machine.Applied{}
		n.counters.timings.add(applied.Timings)
		return applied, nil
	case error:
		return machine.Applied{}, out
	default:
		return machine.Applied{}, machine.ErrFailed
	}
}

// isRefused reports whether err proves that a proposal is in no log, although this node may still
// be the leader. After any other error the entry may yet commit: Raft returns ErrLeadershipLost for
// entries that the next leader may commit, ErrRaftShutdown for entries that may already be
// replicated, and a log store error for entries that may be on disk.
func isRefused(err error) bool {
	return errors.Is(err, raft.ErrLeadershipTransferInProgress) || errors.Is(err, raft.ErrEnqueueTimeout)
}
