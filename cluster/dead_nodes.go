package cluster

import (
	"cmp"
	"context"
	"hash/crc32"
	"slices"

	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A node that dies cannot report that its clients' connections have ended, and its embedded clients
// and its agent die with it. Their waiters would be granted locks that stay idle, and their runs
// would claim jobs' slots. So the leader reports such sessions of every node that has no stream to
// it. A node that restarts before the leader notices reports its earlier runs' sessions. A wrong
// report is undone: see reattach.
//
// The state keeps the low half of each session's last attach nonce, whose bits say where it was
// attached. If two nodes or runs have the same bits, a report is omitted or wrong, which is safe.
const (
	nodeBits uint64 = 0xffffff_0000_000000 // a hash of the node's ID
	bootBits uint64 = 0x000000_ffff_000000 // random per run; the rest is random per attach
)

// streamChecksPerTimeout is how often, per heartbeat timeout, the leader checks the streams. Live
// nodes connect to a new leader before the first check.
const streamChecksPerTimeout = 4

func nodeTag(id string) uint64 { return uint64(crc32.ChecksumIEEE([]byte(id))) << 32 & nodeBits }

// attachNonce returns a nonce for an attach through this run of the node.
func (n *Node) attachNonce() api.Nonce {
	nonce := backend.NewNonce()
	nonce.Lo = nodeTag(n.cfg.ID) | n.boot&bootBits | nonce.Lo&^(nodeBits|bootBits)
	return nonce
}

// reportDeadNodes is the leader.Dependent that reports the sessions of nodes without a stream:
// after the takeover, and whenever a stream is lost.
func (n *Node) reportDeadNodes(ctx context.Context, current *leader.Leader) {
	var before []uint64
	var endedBefore uint64 // a stream can begin and end between two checks
	interval := n.cfg.HeartbeatTimeout / streamChecksPerTimeout
	shared := cmp.Or(interval.Truncate(clock.Interval), interval) // with the clock's wakeups
	for delay := interval; current.Proposer != nil && wait.For(ctx, nil, delay); delay = wait.Tick(shared) {
		live, ended := n.liveTags()
		isDead := func(attach uint64) bool { return !slices.Contains(live, attach&nodeBits) }
		if before == nil || ended != endedBefore || slices.ContainsFunc(before, isDead) {
			view, err := n.readState(ctx, false)
			if err != nil {
				continue
			}
			live, _ = n.liveTags() // the read can take long
			n.reportClaims(view, isDead)
		}
		before, endedBefore = live, ended
	}
}

// liveTags returns the nodeTag of this node and of those that are connected to it, and how many
// streams have ended.
func (n *Node) liveTags() (tags []uint64, ended uint64) {
	ids, ended := n.server.Connected()
	for _, id := range append(ids, n.cfg.ID) {
		tags = append(tags, nodeTag(id))
	}
	return tags, ended
}

// reportEarlierRuns reports the sessions that were attached through this node before it restarted.
func (n *Node) reportEarlierRuns(ctx context.Context) {
	if n.awaitCaughtUp(ctx) {
		n.reportClaims(n.machine.View(), func(attach uint64) bool {
			return attach&nodeBits == nodeTag(n.cfg.ID) && attach&bootBits != n.boot&bootBits
		})
	}
}

// awaitCaughtUp waits until this node has caught up with a leader. It returns false if ctx ends.
func (n *Node) awaitCaughtUp(ctx context.Context) bool {
	select {
	case <-n.firstCaughtUp:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func (n *Node) reportClaims(view *fsm.View, ended func(attach uint64) bool) {
	for id, attach := range view.ClaimingAttachments {
		if ended(attach) {
			n.reportDisconnect(id, attach, "")
		}
	}
}
