package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport"
)

// livenessTimeouts is how many heartbeat timeouts a change is retried while it fails because nodes
// appear to be down.
const livenessTimeouts = 5

// enqueueTimeout bounds how long Raft's main loop can take to accept a configuration change.
const enqueueTimeout = 5 * time.Second

// ExecuteStep executes one step of a change if this node leads. It is idempotent. A zero Refusal
// means that the step is committed.
func (m *Manager) ExecuteStep(ctx context.Context, q peers.Request) (refusal peers.Refusal) {
	notLeader := peers.Refusal{Code: peers.RefusedNotLeader, Reason: "waiting for the new leader"}
	s := *q.Step
	if m.Leadership.Current().Proposer == nil {
		return notLeader
	}
	if other, ok := m.Lock.Acquire(q.Change, s.String(), m.Now()); !ok {
		return peers.Refusal{Code: peers.RefusedUnavailable, Reason: "waiting for another membership change: " + other}
	}
	defer func() { m.Lock.Release(q.MoreSteps && refusal.Code != peers.RefusedInvalidStep, m.Now()) }()
	if s.Done(m.Nodes()) {
		if err := m.Barrier(ctx); err != nil { // it might not be committed yet
			return peers.Refusal{Code: peers.RefusedUnavailable, Reason: err.Error()}
		}
		if !s.Done(m.Nodes()) { // a new leader has overwritten it
			return notLeader
		}
		return peers.Refusal{}
	}
	if refusal := m.checkStep(ctx, s); refusal != (peers.Refusal{}) {
		return refusal
	}
	refusal, err := m.applyStep(ctx, s)
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost),
		errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return notLeader
	case err != nil:
		return peers.Refusal{Code: peers.RefusedUnknown, Reason: err.Error()}
	}
	return refusal
}

// checkStep refuses a step that is not safe to execute now.
func (m *Manager) checkStep(ctx context.Context, s planner.Step) peers.Refusal {
	if s.ID == m.ID && (s.Action == planner.Remove || s.Action == planner.Demote) { // re-elected since its transfer
		if err := m.Transfer(ctx, ""); err != nil {
			return peers.Refusal{Code: peers.RefusedUnavailable, Reason: err.Error()}
		}
		return peers.Refusal{Code: peers.RefusedNotLeader, Reason: "has transferred leadership again"}
	}
	err := m.checkWritable(ctx, s)
	if err == nil {
		return peers.Refusal{}
	}
	// The requesting node adds the prefix again.
	refusal := refusedStep("%s", strings.TrimPrefix(err.Error(), backend.ErrRefused.Error()+": "))
	if planner.IsTransient(err) {
		refusal.Code = peers.RefusedUnreachable
	}
	return refusal
}

// checkWritable checks a step, but counts a voter as alive only if it is storing entries. A voter
// with a full disk still responds, yet a quorum that depends on it cannot commit anything, not even
// another configuration change. It waits up to a heartbeat timeout for voters that are caught up.
func (m *Manager) checkWritable(ctx context.Context, s planner.Step) error {
	ctx, cancel := context.WithTimeout(ctx, m.HeartbeatTimeout)
	defer cancel()
	for last := m.Machine.AppliedIndex(); ; {
		stored := m.Nodes()
		if s.Address != "" || s.Action == planner.CatchUp { // these steps need only contact
			return s.Check(stored)
		}
		expected := slices.Clone(stored)
		for i, node := range stored {
			if node.Alive && node.Voter && !m.hasStored(node.Ref, last) {
				stored[i].Alive = false
				expected[i].Alive = m.CaughtUp(node.ID)
			}
		}
		err := s.Check(stored)
		if err == nil || s.Check(expected) != nil || !wait.For(ctx, nil, storePause) {
			return err
		}
	}
}

func refusedStep(format string, args ...any) peers.Refusal {
	return peers.Refusal{Code: peers.RefusedInvalidStep, Reason: fmt.Sprintf(format, args...)}
}

// applyStep applies a checked step. Raft also reports success for a change that has no effect, so
// callers compare the members themselves.
func (m *Manager) applyStep(ctx context.Context, s planner.Step) (peers.Refusal, error) {
	node, known := m.Member(s.ID)
	if !known && s.Address == "" && s.Action != planner.Transfer {
		return peers.Refusal{Code: peers.RefusedUnavailable, Reason: fmt.Sprintf("no longer has a member %s", s.ID)}, nil
	}
	switch s.Action {
	case planner.Join:
		return m.join(ctx, s)
	case planner.Bootstrap, planner.Move:
		command := raft.AddVoter
		at := member.ServerAddress{Ref: member.Ref{ID: s.ID, Instance: s.Instance}, Address: s.Address}
		if s.Action == planner.Move {
			at.Move = node.Move + 1
			if !node.Voter {
				command = raft.AddNonvoter
			}
		}
		return peers.Refusal{}, m.reconfigure(command, at)
	case planner.CatchUp:
		return m.catchUpStatus(s.ID), nil
	case planner.Promote:
		return peers.Refusal{}, m.reconfigure(raft.AddVoter, node.ServerAddress)
	case planner.Demote:
		return peers.Refusal{}, m.reconfigure(raft.DemoteVoter, node.ServerAddress)
	case planner.Remove:
		return peers.Refusal{}, m.removeMember(ctx, node)
	case planner.Transfer:
		return peers.Refusal{}, m.TransferOnRequest(ctx, s.ID)
	}
	return refusedStep("does not support step %q: it may be running an older version", s.Action), nil
}

// reconfigure makes one configuration change, unless a transfer is in progress, and waits until it
// is committed.
func (m *Manager) reconfigure(command raft.ConfigurationChangeCommand, who member.ServerAddress) error {
	select {
	case m.raftBusy <- struct{}{}:
		defer func() { <-m.raftBusy }()
	default:
		return raft.ErrLeadershipTransferInProgress
	}
	var change raft.IndexFuture
	switch command {
	case raft.AddNonvoter:
		change = m.Raft().AddNonvoter(who.Server(), who.Raft(), 0, enqueueTimeout)
	case raft.DemoteVoter:
		change = m.Raft().DemoteVoter(who.Server(), 0, enqueueTimeout)
	case raft.RemoveServer:
		change = m.Raft().RemoveServer(who.Server(), 0, enqueueTimeout)
	default:
		change = m.Raft().AddVoter(who.Server(), who.Raft(), 0, enqueueTimeout)
	}
	return m.await(change)
}

// await waits for a configuration change. If the log has no space for the entry, Raft still uses
// the new configuration until it restarts (appendConfigurationEntry, hashicorp/raft v1.7.3), so the
// node must stop.
func (m *Manager) await(change raft.IndexFuture) error {
	err := change.Error()
	if errors.Is(err, raftlog.ErrFull) {
		m.Fail(fmt.Errorf("cannot write a membership change because the disk is full: free up space and "+
			"restart this node: %w", err))
	}
	return err
}

// join adds the node at the step's address, with its current data directory, as a non-voter.
func (m *Manager) join(ctx context.Context, s planner.Step) (peers.Refusal, error) {
	found, err := m.Peers.Ask(ctx, s.Address, peers.Request{Kind: peers.RequestIdentify})
	other := new(transport.RefusedError)
	switch {
	case errors.Is(err, transport.ErrCluster), errors.As(err, &other):
		return refusedStep("the node at %s belongs to another cluster: %v", s.Address, err), nil
	case errors.Is(err, transport.ErrKey):
		return refusedStep("the node at %s has a different cluster key (--cluster-key-file)", s.Address), nil
	case errors.Is(err, transport.ErrSelf):
		return refusedStep("%s is the leader's own address", s.Address), nil
	case err != nil:
		return peers.Refusal{
			Code: peers.RefusedUnavailable,
			Reason: fmt.Sprintf("waiting for node %s to respond at %s: check that it is running, with a member in --join",
				s.ID, s.Address),
		}, nil
	case found.From.ID != s.ID:
		return refusedStep("the node at %s has ID %s, not %s", s.Address, found.From.ID, s.ID), nil
	case found.From.Address != s.Address:
		return refusedStep("the node at %s advertises %s: use that address", s.Address, found.From.Address), nil
	}
	if older := m.Peers.CheckLevel(found.From.Level); older != (peers.Refusal{}) {
		return refusedStep("cannot add node %s: it %s", s.ID, older.Reason), nil
	}
	who := member.ServerAddress{Ref: found.From.Ref, Address: s.Address}
	admitted, err := m.Peers.Ask(ctx, s.Address, peers.Request{Kind: peers.RequestAdmit, Member: who.Ref})
	if err != nil {
		return peers.Refusal{}, err
	}
	if admitted.Refusal != (peers.Refusal{}) {
		return refusedStep("node %s %s", s.ID, admitted.Refusal.Reason), nil
	}
	// Without a fresh snapshot, the new node would replay every entry since the last one.
	if err := m.Raft().Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		m.Logger.Warn("cannot take a snapshot for the new node", "node", s.ID, "error", err)
	}
	return peers.Refusal{}, m.reconfigure(raft.AddNonvoter, who)
}

func (m *Manager) removeMember(ctx context.Context, node member.Member) error {
	at, _ := m.Peers.Locate(node.ID)
	_, alive := m.Server.Applied()[node.ID]
	if err := m.reconfigure(raft.RemoveServer, node.ServerAddress); err != nil {
		return err
	}
	m.Transport.CloseStreams(node.Ref, api.Nonce{})
	if alive { // otherwise its clients' locks stay held for a heartbeat timeout
		_, _ = m.Peers.Ask(ctx, at.Address, peers.Request{Kind: peers.RequestRemoved})
	}
	return nil
}
