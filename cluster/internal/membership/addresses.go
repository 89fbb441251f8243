package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport"
)

const (
	// checkInterval is how often a member at its own address repeats CheckAddresses.
	checkInterval = 10 * time.Second
	// moveRetryInterval is how often a member that has moved announces its new address.
	moveRetryInterval = 500 * time.Millisecond
)

// CheckAddresses is the leader.Dependent that periodically checks this node's membership and
// address. Without a leader, it asks whether this node was removed. If this node has moved, it asks
// the leader to commit the new address.
func (m *Manager) CheckAddresses(ctx context.Context, current *leader.Leader) {
	var polls sync.WaitGroup
	defer polls.Wait()
	for ctx.Err() == nil {
		at, known := m.Member(m.ID)
		every := moveRetryInterval
		if current.ID == "" && m.wasMember() {
			// Old addresses can be silent, and must not delay the poll of those that gossip finds.
			polls.Go(func() { m.CheckRemoved(ctx) })
		}
		switch {
		case !known || at.Ref != m.Self():
		case at.Address != m.Address:
			m.reportMove(ctx, current, at.ServerAddress)
		default:
			m.mismatch.Store(nil)
			every = checkInterval
		}
		wait.For(ctx, nil, wait.Tick(every))
	}
}

// RejectDuplicate returns an error if this node is the only voter, has a new address, and also
// responds at its old one: one of the two processes then runs on a copy of the other's data
// directory. In a larger cluster the other members detect that. It must be called before this node
// accepts connections, so that the responder cannot be this process.
func (m *Manager) RejectDuplicate() error {
	at, known := m.Member(m.ID)
	if !known || at.Ref != m.Self() || at.Address == m.Address || !m.OnlyVoter() {
		return nil
	}
	if _, err := m.Peers.AskOldAddress(m.ctx, at.Address); !errors.Is(err, transport.ErrSelf) {
		return nil
	}
	return fmt.Errorf("cluster: node %s still runs at %s, and this is a stale copy of its data directory. "+
		"To move the node, stop it and copy the directory again; for a new cluster, use an empty directory", m.ID, at.Address)
}

// reportMove asks the leader to commit this node's new address. If there is no leader, the
// poll announces the address, so that the members can elect one. Without Config.Moved
// they refuse this node, and it stops.
func (m *Manager) reportMove(ctx context.Context, current *leader.Leader, at member.ServerAddress) {
	why := fmt.Sprintf("is a member of its cluster at %s, and has moved to %s", at.Address, m.Address)
	level := slog.LevelInfo // a fleet's pod moves at every restart
	if !m.Moved {
		level = slog.LevelWarn
		why = fmt.Sprintf("is a member of its cluster at %s, but advertises %s: if it has moved and the old process has "+
			"stopped, start it with --moved", at.Address, m.Address)
	}
	if before := m.mismatch.Swap(&why); before == nil {
		m.Logger.Log(ctx, level, "this node's address differs from the cluster configuration", "status", why)
	}
	if current.ID == "" {
		return
	}
	if current.ID != m.ID {
		m.pollMembers(ctx, []string{current.Address})
	}
	if !m.Moved {
		return // this is the only voter, or it is about to be refused
	}
	ctx, cancel := context.WithTimeout(ctx, m.Peers.Limit(peers.AddMemberTimeout))
	defer cancel()
	step := planner.Step{Action: planner.Move, ID: at.ID, Instance: at.Instance, Address: m.Address}
	if refusal := m.AskLeader(ctx,
		peers.Request{Kind: peers.RequestChange, Step: &step, Change: backend.NewNonce()}); refusal != (peers.Refusal{}) {
		m.Logger.Info("new address not committed yet", "why", refusal.Reason)
	}
}

// otherAddresses returns every address at which another node might run: the members', the resolved
// Join addresses, and the gossip hints.
func (m *Manager) otherAddresses(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, peers.ControlTimeout)
	defer cancel()
	all := slices.Concat(m.Peers.MemberAddresses(), m.Hints())
	for _, address := range m.Join {
		resolved, _ := m.Peers.Names.Resolve(ctx, address) // the next poll has a late answer
		all = append(all, resolved...)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	return slices.DeleteFunc(all, func(a string) bool { return a == m.Address })
}
