package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// testCommandTimeout is as long as a check of a link may take, which runs alongside.
const testCommandTimeout = 2500 * time.Millisecond

// testedHealth is ownHealth with evidence of what this node can do. If fresh is set, all evidence
// is from after the call, and includes a command through the log.
func (n *Node) testedHealth(fresh bool) *admin.NodeHealth {
	links := make(map[string]admin.LinkCheck)
	var checking sync.WaitGroup
	checking.Go(func() {
		if fresh {
			links = n.prober.CheckLinks(n.ctx, n.fellowVoters())
		} else {
			links = n.prober.RecentLinks(n.ctx)
		}
	})
	var unreliable error
	unready := n.Health()
	if unready == nil && fresh { // only then, because a hung mount would hold up every poll
		unreliable = cmp.Or(n.identity.CheckDir(), n.testCommand())
	}
	unreliable = cmp.Or(n.recentStall(), unreliable)
	h := n.ownHealth()
	checking.Wait()
	h.LinkChecks, h.Voters = links, n.voterIDs()
	h.Unready = strings.TrimPrefix(oneLine(unready), "cluster: ")
	h.Unreliable = oneLine(unreliable)
	h.Leaving = n.stopping.Load() || n.leaving.Load()
	h.ChangesMembers = n.members.Lock.Held(n.now())
	return h
}

// recentStall returns an error if this node's disk or process has recently stalled. Such a node
// passes a test now and then, and a caller that keeps asking would find that moment.
func (n *Node) recentStall() error {
	const text = "%s for more than %v within the last %v"
	switch {
	case n.storage.Stalled(), n.longWrites.recent(n.now()):
		return fmt.Errorf(text, "its disk has stalled", n.cfg.HeartbeatTimeout, latenciesMeasuredFor)
	case n.longPauses.recent(n.now()):
		return fmt.Errorf(text, "its process was paused or short of CPU", n.cfg.HeartbeatTimeout, latenciesMeasuredFor)
	}
	return nil
}

// observeDelay is called with each scheduling delay that the prober measures.
func (n *Node) observeDelay(late time.Duration) {
	if late > n.cfg.HeartbeatTimeout {
		n.longPauses.add(late, n.now())
	}
}

// fellowVoters returns the other voters, or nil if this node is not one.
func (n *Node) fellowVoters() (others []member.Ref) {
	for _, m := range n.members.Voters() {
		others = append(others, m.Ref)
	}
	i := slices.Index(others, n.identity.Record().Ref)
	if i < 0 {
		return nil
	}
	return slices.Delete(others, i, i+1)
}

// testCommand returns nil once this node has applied a new command. That shows that the cluster
// commits, and that this node is in contact with the leader and has caught up.
func (n *Node) testCommand() error {
	limit := n.peers.Limit(testCommandTimeout)
	ctx, cancel := context.WithTimeout(n.ctx, limit)
	defer cancel()
	_, err := n.readThroughLog(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("a test command was not applied within %v: the node lags, or commits are slow or stuck",
			limit)
	}
	return err
}
