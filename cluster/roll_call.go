package cluster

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
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A node that was removed is not told so by raft: if it was running, it only hears nothing any more; if it was down, it wants to be
// elected for ever. So a node that has been a member asks the others when it has no leader, and when the leader tells it to.

// answerPause is how long a node that has removed itself goes on, so that the operator gets the answer.
const answerPause = 100 * time.Millisecond

// answerThenLeave keeps this node running while it removes itself for an operator. The function that it returns ends that.
func (n *Node) answerThenLeave() (answered func()) {
	n.leaving.Store(true)
	return func() {
		time.AfterFunc(answerPause, func() {
			n.leaving.Store(false)
			n.askWhetherRemoved(n.ctx)
		})
	}
}

// askWhetherRemoved asks all known nodes whether this one is still a member. If the leader says no, this node stops.
func (n *Node) askWhetherRemoved(ctx context.Context) { n.callRoll(ctx, n.otherAddresses(ctx)) }

// callRoll asks the nodes at some addresses whether this one is still a member, and tells them where it is. It notes who answers, and where. A
// node that is refused for good stops, unless an operator waits for its answer. removed: the leader says that this node is no member any more.
func (n *Node) callRoll(ctx context.Context, addresses []string) (removed bool) {
	now := &rollCall{during: n.leadership.Current()}
	var calls sync.WaitGroup
	for _, address := range addresses {
		calls.Go(func() {
			r, err := n.peers.Ask(ctx, address, peers.Request{Kind: peers.RequestMember})
			if err != nil {
				return
			}
			now.add(r)
			if !n.leaving.Load() {
				_ = n.peers.HandleRefusal(r.From.ID, r.Refusal)
			}
			if at, known := n.peers.Locate(r.From.ID); known && at.Address != r.From.Address && r.From.Cluster == n.identity.ClusterID() {
				_ = n.peers.Check(ctx, r.From) // it has moved, too
			}
		})
	}
	calls.Wait()
	if ctx.Err() == nil { // a canceled poll says nothing about who is down
		n.lastRollCall.Store(now)
	}
	return now.removed
}

// tellRemoved answers that question, if this node leads. It makes sure of that first: a leader that was deposed without knowing it may
// have old members.
func (n *Node) tellRemoved(ctx context.Context, who member.Ref) peers.Refusal {
	if n.leadership.Current().Proposer == nil {
		return peers.Refusal{Code: peers.RefusedNotLeader, Reason: "does not lead"}
	}
	if n.isMember(who) {
		return peers.Refusal{}
	}
	if _, err := n.readThroughLog(ctx); err != nil || n.isMember(who) { // then its removal is committed
		return peers.Refusal{}
	}
	if now, known := n.member(who.ID); known {
		return peers.Refusal{Code: peers.RefusedRemoved, Reason: fmt.Sprintf("says that node %s was replaced: it is at %s now, with another data directory. "+
			"If this is another machine, give it an id of its own, empty its data directory, and run lockd members add", who.ID, now.Address)}
	}
	return peers.Refusal{Code: peers.RefusedRemoved, Reason: fmt.Sprintf("says that node %s was removed from the cluster. "+
		"To have it back, empty its data directory, start it, and run lockd members add %s HOST:PORT", who.ID, who.ID)}
}

// wasMember tells whether this node has ever been a member, as far as it knows. It keeps thinking so when it is removed. A node that is about to
// join, and has not got the entry that says so, must not ask: the next leader may lack that entry, too, and the answer is final.
func (n *Node) wasMember() bool {
	if n.isMember(n.self()) {
		n.listed.Store(true)
	}
	return n.listed.Load()
}

// majorityInterval is how often a call that needs a majority looks whether there can be one.
const majorityInterval = 100 * time.Millisecond

// A rollCall has the nodes that have answered this one while it had no leader.
type rollCall struct {
	during *leader.Leader // that time

	mu      sync.Mutex // guards the fields below, until the call has ended
	present []member.Ref
	removed bool // the leader says that this node is no member any more
}

func (c *rollCall) add(r peers.Reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.present = append(c.present, r.From.Ref)
	c.removed = c.removed || r.Refusal.Code == peers.RefusedRemoved
}

// noMajority says since when this node has no leader, and whom it misses, if so many voters do not answer that there can be none. Else it is "".
func (n *Node) noMajority() string {
	current, last := n.leadership.Current(), n.lastRollCall.Load()
	if current.ID != "" || last == nil || last.during != current {
		return ""
	}
	voters := n.voters()
	var missing []string
	for _, m := range voters {
		if m.Ref != n.self() && !slices.Contains(last.present, m.Ref) {
			missing = append(missing, m.ID)
		}
	}
	if len(missing) == 0 || 2*len(missing) < len(voters) {
		return ""
	}
	slices.Sort(missing)
	return fmt.Sprintf(`no majority since %s: no answer from %s. Start what is down; if it is lost for good, see "Recover from quorum loss" in docs/operating.md`,
		current.Since.UTC().Format(time.RFC3339), strings.Join(missing, ", "))
}

// whileMajority returns a context that ends when this node knows that it has no majority. Its cause is ErrRefused then. done must be called to release it.
func (n *Node) whileMajority(ctx context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	watch.Go(func() {
		for ctx.Err() == nil {
			if why := n.noMajority(); why != "" {
				cancel(fmt.Errorf("cluster: %w: %s", backend.ErrRefused, why))
			}
			wait.For(ctx, nil, majorityInterval)
		}
	})
	return ctx, func() { cancel(nil); watch.Wait() }
}
