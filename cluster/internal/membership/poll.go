package membership

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Raft does not notify a removed node: if the node was running, it just stops receiving heartbeats;
// if it was down, it campaigns forever. So a former member polls the other nodes whenever it has no
// leader, and when the leader prompts it.

// exitDelay is how long a node keeps running after it has removed itself, so that the operator gets
// the response.
const exitDelay = 100 * time.Millisecond

// DeferExit keeps this node running while it removes itself, until shortly after done is called.
func (m *Manager) DeferExit() (done func()) {
	m.leaving.Store(true)
	return func() {
		time.AfterFunc(exitDelay, func() {
			m.leaving.Store(false)
			m.CheckRemoved(m.ctx)
		})
	}
}

// CheckRemoved asks all known nodes whether this node is still a member, and stops the node if the
// leader says that it is not.
func (m *Manager) CheckRemoved(ctx context.Context) { m.pollMembers(ctx, m.otherAddresses(ctx)) }

// pollMembers asks the nodes at the given addresses whether this node is still a member, which also
// announces its address, and records which of them respond. A final refusal stops this node, unless
// DeferExit is in effect. pollMembers reports whether the leader says that this node was removed.
func (m *Manager) pollMembers(ctx context.Context, addresses []string) (removed bool) {
	poll := &memberPoll{during: m.Leadership.Current()}
	var calls sync.WaitGroup
	for _, address := range addresses {
		calls.Go(func() {
			r, err := m.Peers.Ask(ctx, address, peers.Request{Kind: peers.RequestCheckMembership})
			if err != nil {
				return
			}
			poll.add(r)
			if !m.leaving.Load() {
				_ = m.Peers.HandleRefusal(r.From.ID, r.Refusal)
			}
			if at, known := m.Peers.Locate(r.From.ID); known && at.Address != r.From.Address &&
				r.From.Cluster == m.Identity.ClusterID() {
				_ = m.Peers.Check(ctx, r.From) // that node has moved too
			}
		})
	}
	calls.Wait()
	if ctx.Err() == nil { // a canceled poll says nothing about which nodes are down
		m.lastPoll.Store(poll)
	}
	return poll.removed
}

// ConfirmMember responds to a poll. The refusal for a removed node is final, so the leader first
// commits an entry: a deposed leader might have an outdated configuration.
func (m *Manager) ConfirmMember(ctx context.Context, who member.Ref) peers.Refusal {
	if m.Leadership.Current().Proposer == nil {
		return peers.Refusal{Code: peers.RefusedNotLeader, Reason: "does not lead"}
	}
	if m.IsMember(who) {
		return peers.Refusal{}
	}
	if err := m.Barrier(ctx); err != nil || m.IsMember(who) { // the removal must be committed
		return peers.Refusal{}
	}
	if now, known := m.Member(who.ID); known {
		return peers.Refusal{Code: peers.RefusedRemoved,
			Reason: fmt.Sprintf("says that node %s was replaced: it is now at %s, with a different data directory. "+
				"If this is a different host, give it its own ID, empty its data directory, and run lockd members add",
				who.ID, now.Address)}
	}
	return peers.Refusal{Code: peers.RefusedRemoved,
		Reason: fmt.Sprintf("says that node %s was removed from the cluster. "+
			"To add it again, empty its data directory, start it, and run %s HOST:PORT",
			who.ID, usertext.Command("lockd members add", who.ID))}
}

// wasMember reports whether this node has ever seen itself in the configuration. A joining node
// that has not received that entry yet must not poll: the next leader might lack the entry too, and
// its refusal would be final.
func (m *Manager) wasMember() bool {
	if m.IsMember(m.Self()) {
		m.joined.Store(true)
	}
	return m.joined.Load()
}

// quorumInterval is how often WithQuorum checks for quorum loss.
const quorumInterval = 100 * time.Millisecond

// A memberPoll records which nodes responded to pollMembers.
type memberPoll struct {
	during *leader.Leader // the poll is valid while this is current

	mu      sync.Mutex // guards the fields below during the poll
	present []member.Ref
	removed bool // the leader says that this node was removed
}

func (p *memberPoll) add(r peers.Reply) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.present = append(p.present, r.From.Ref)
	p.removed = p.removed || r.Refusal.Code == peers.RefusedRemoved
}

// quorumLoss reports how long there has been no leader and which voters are unreachable, if the
// remaining voters are not a quorum. Otherwise it returns "".
func (m *Manager) quorumLoss() string {
	current, last := m.Leadership.Current(), m.lastPoll.Load()
	if current.ID != "" || last == nil || last.during != current {
		return ""
	}
	voters := m.Voters()
	var missing []string
	for _, node := range voters {
		if node.Ref != m.Self() && !slices.Contains(last.present, node.Ref) {
			missing = append(missing, node.ID)
		}
	}
	if len(missing) == 0 || 2*len(missing) < len(voters) {
		return ""
	}
	slices.Sort(missing)
	// A minority cannot tell whether the other nodes are down, or are working without it.
	return fmt.Sprintf("no quorum since %s: no response from %s. If they are running, repair the network; "+
		"otherwise start them. If they are permanently lost, see "+
		docs.At+"docs/operate/runbook.md#recover-from-quorum-loss",
		current.Since.UTC().Format(time.RFC3339), strings.Join(missing, ", "))
}

// WithQuorum returns a context that is canceled, with a cause that wraps ErrRefused, when this node
// detects quorum loss. The caller must call done to release it.
func (m *Manager) WithQuorum(ctx context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	watch.Go(func() {
		for ctx.Err() == nil {
			if why := m.quorumLoss(); why != "" {
				cancel(fmt.Errorf("cluster: %w: %s", backend.ErrRefused, why))
			}
			wait.For(ctx, nil, quorumInterval)
		}
	})
	return ctx, func() { cancel(nil); watch.Wait() }
}
