package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/placement"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

// successorTimeouts is how many heartbeat timeouts a transfer waits to find a successor, and then
// for the successor to win its election.
const successorTimeouts = 3

// After 1/bypassDivisor of a heartbeat timeout, a transfer no longer waits for Raft's main loop.
const bypassDivisor = 8

// ErrNoSuccessor means that no other voter is both reachable and caught up.
var ErrNoSuccessor = errors.New("no other voter is reachable and caught up")

// Transfer transfers leadership to the voter with ID to, or to any if to is empty. It tries the
// Successors in turn: Raft itself would choose the follower that it has sent the most entries, and
// if that one is dead, Raft can refuse entries forever (raft#696).
//
// Transfer returns nil once another node leads, or immediately if this node is a follower or the
// only voter. After an error this node might still be the leader.
func (m *Manager) Transfer(ctx context.Context, to string) error {
	var last error = ErrNoSuccessor
	for start, applied := m.Now(), m.Machine.AppliedIndex(); ctx.Err() == nil; {
		all := m.Successors()
		successors := slices.DeleteFunc(slices.Clone(all), func(node member.Member) bool {
			return to != "" && node.ID != to || !m.hasStored(node.Ref, applied)
		})
		// A resting voter must not lead just because it is the first to store the latest entry.
		if to == "" && m.Now()-start < m.HeartbeatTimeout && m.allRest(successors) && !m.allRest(all) {
			successors = nil
		}
		for _, successor := range successors {
			if !m.leads() || m.OnlyVoter() {
				return nil
			}
			last = m.tryTransfer(ctx, successor)
			if last == nil || !m.leads() { // ctx can end with the leadership
				return nil
			}
			m.Logger.Info("leadership transfer failed", "to", successor.ID, "error", last)
		}
		if !m.leads() || m.OnlyVoter() {
			return nil
		}
		// A new leader might have had no contact with its followers yet.
		if !errors.Is(last, ErrNoSuccessor) || m.Now()-start > successorTimeouts*m.HeartbeatTimeout {
			return fmt.Errorf("cluster: transfer leadership: %w", last)
		}
		wait.For(ctx, nil, retryPause(m.Now()-start))
	}
	return fmt.Errorf("cluster: transfer leadership: %w: %w", context.Cause(ctx), last)
}

// allRest reports whether each of the voters is in its respite.
func (m *Manager) allRest(voters []member.Member) bool {
	reports := m.Prober.Reports()
	return !slices.ContainsFunc(voters, func(node member.Member) bool { return !reports[node.ID].Resting })
}

// follows reports whether another node leads. On a slow disk, Raft learns that later.
func (m *Manager) follows() bool {
	id := m.Leadership.Current().ID
	return id != "" && id != m.ID
}

func (m *Manager) leads() bool { return m.Raft().State() == raft.Leader && !m.follows() }

// TransferOnRequest is Transfer, after which this node's priority does not bring the leadership
// back for a while.
func (m *Manager) TransferOnRequest(ctx context.Context, to string) error {
	if m.leads() {
		m.Prober.RecordMove(placement.Requested)
	}
	return m.Transfer(ctx, to)
}

// View returns the input for ranking the voters. It is meaningful only on the leader.
func (m *Manager) View() *placement.View {
	view, applied := &placement.View{Leader: m.ID, Reports: m.Prober.Reports()}, m.Server.Applied()
	for _, node := range m.Voters() {
		_, alive := applied[node.ID]
		view.Voters = append(view.Voters, placement.Voter{ID: node.ID, Alive: alive, CaughtUp: m.CaughtUp(node.ID)})
	}
	return view
}

// Successors returns the other voters that are reachable and caught up, the best-placed first. A
// voter that is not receiving entries would not take over, and a second request to it could block
// Raft, which then refuses every entry (raft#696).
func (m *Manager) Successors() []member.Member {
	return slices.DeleteFunc(rankSuccessors(m.ID, m.Voters(), m.View().Ranks(), m.Server.Applied()),
		func(node member.Member) bool { return !m.CaughtUp(node.ID) })
}

// rankSuccessors returns the voters in applied other than the leader, by rank, and then highest
// applied index first.
func rankSuccessors(
	leader string, voters []member.Member, ranks map[string]int, applied map[string]api.Index,
) []member.Member {
	successors := slices.DeleteFunc(voters, func(node member.Member) bool {
		_, alive := applied[node.ID]
		return !alive || node.ID == leader
	})
	slices.SortStableFunc(successors, func(a, b member.Member) int {
		return cmp.Or(cmp.Compare(ranks[a.ID], ranks[b.ID]), cmp.Compare(applied[b.ID], applied[a.ID]))
	})
	return successors
}

// awaitTransfer returns Raft's result, or raft.ErrNotLeader as soon as another node leads. Raft
// responds within an election timeout, but only while its main loop runs.
func (m *Manager) awaitTransfer(ctx context.Context, done <-chan error) error {
	for {
		changed := m.Leadership.Current().Changed
		if m.follows() {
			return raft.ErrNotLeader
		}
		select {
		case err := <-done:
			return err
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// AwaitTransfers waits until Raft has responded to every transfer request, for at most timeout.
// Call it before Raft shuts down, which never responds to those that its main loop has not seen.
func (m *Manager) AwaitTransfers(timeout time.Duration) {
	for start := time.Now(); m.transfers.Load() > 0 && time.Since(start) < timeout; {
		time.Sleep(retryPause(time.Since(start)))
	}
}

// requestTransfer asks Raft to transfer leadership, after any change or transfer in progress, and
// returns Raft's response. It returns ErrNoSuccessor if the successor has lost its vote meanwhile.
func (m *Manager) requestTransfer(ctx context.Context, successor member.Member) error {
	select {
	case m.raftBusy <- struct{}{}:
		defer func() { <-m.raftBusy }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	//fault:non-voter-leads false
	if !m.IsVoter(successor.Ref) {
		return ErrNoSuccessor
	}
	ended := m.Transport.Hurry(successor.Server())
	defer ended()
	bypass := time.AfterFunc(m.HeartbeatTimeout/bypassDivisor, func() {
		m.Transport.Abdicate(successor.Server(), successor.Raft())
	})
	defer bypass.Stop()
	return m.Raft().LeadershipTransferToServer(successor.Server(), successor.Raft()).Error()
}

// tryTransfer transfers leadership to one node and waits until this node no longer leads.
func (m *Manager) tryTransfer(ctx context.Context, successor member.Member) error {
	requested, withdraw := context.WithCancel(ctx)
	defer withdraw()
	done := make(chan error, 1)
	m.transfers.Add(1)
	go func() {
		defer m.transfers.Add(-1)
		done <- m.requestTransfer(requested, successor)
	}()
	err := m.awaitTransfer(ctx, done)
	if errors.Is(err, raft.ErrNotLeader) {
		return nil
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, successorTimeouts*m.HeartbeatTimeout)
	defer cancel()
	for ctx.Err() == nil {
		current := m.Leadership.Current()
		if current.ID != "" && current.ID != m.ID {
			return nil
		}
		wait.For(ctx, current.Changed, time.Second)
	}
	if m.Raft().State() == raft.Leader {
		return fmt.Errorf("node %s did not take over", successor.ID)
	}
	return nil
}
