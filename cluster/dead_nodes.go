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

// A node that dies cannot report that its clients have disconnected, and its embedded clients and
// its agent die with it. Until their sessions expired, their waiters would be granted locks that
// stay idle, and their jobs' slots would stay claimed. So the leader reports those sessions, or the
// node itself does if it restarts before the leader notices. Both find them by their incarnation.
//
// A mistake is safe, because a report ends no hold. If it is omitted, the session expires. If it is
// wrong, the client's node undoes it (see reattach).

// streamChecksPerTimeout is how often, per heartbeat timeout, the leader checks the streams. Live
// nodes connect to a new leader before the first check.
const streamChecksPerTimeout = 4

// liveNodes is what one check of the leader's streams has found.
type liveNodes struct {
	nodes        []nodeHash // the leader, and the nodes that have a stream to it
	endedStreams uint64     // total so far
}

func (n *Node) liveNodes() liveNodes {
	ids, ended := n.server.Connected()
	live := liveNodes{nodes: []nodeHash{n.incarnation.node}, endedStreams: ended}
	for _, id := range ids {
		live.nodes = append(live.nodes, hashNodeID(id))
	}
	return live
}

func (l liveNodes) lacks(node nodeHash) bool { return !slices.Contains(l.nodes, node) }

// lostStreamSince reports whether a stream has ended or gone silent. The count reveals one that
// both began and ended between the two checks.
func (l liveNodes) lostStreamSince(earlier liveNodes) bool {
	return l.endedStreams != earlier.endedStreams || slices.ContainsFunc(earlier.nodes, l.lacks)
}

// reportDeadNodes is the leader.Dependent that reports the sessions of nodes without a stream:
// after the takeover, and whenever a stream is lost.
func (n *Node) reportDeadNodes(ctx context.Context, current *leader.Leader) {
	if current.Proposer == nil {
		return // this node does not lead
	}
	interval := n.cfg.HeartbeatTimeout / streamChecksPerTimeout
	aligned := cmp.Or(interval.Truncate(clock.Interval), interval) // shares the clock's wakeups
	var previous *liveNodes
	for delay := interval; wait.For(ctx, nil, delay); delay = wait.Tick(aligned) {
		live := n.liveNodes()
		if previous == nil || live.lostStreamSince(*previous) {
			view, err := n.readState(ctx, false)
			if err != nil {
				continue
			}
			// The read can take long, so check again. Keep the earlier count: a stream that has
			// ended meanwhile might have sessions that view lacks.
			live.nodes = n.liveNodes().nodes
			n.reportSessions(view, func(i incarnation) bool { return live.lacks(i.node) })
		}
		previous = &live
	}
}

// reportEarlierIncarnations reports the sessions that attached through this node before it
// restarted.
func (n *Node) reportEarlierIncarnations(ctx context.Context) {
	if n.awaitCaughtUp(ctx) {
		n.reportSessions(n.machine.View(), n.incarnation.replaces)
	}
}

// reportSessions reports a disconnect for each session of a dead incarnation that waits for a lock
// or claims a job's slot.
func (n *Node) reportSessions(view *fsm.View, isDead func(incarnation) bool) {
	for id, attach := range view.ClaimingAttachments {
		if isDead(incarnationOf(attach)) {
			n.reportDisconnect(id, attach, "")
		}
	}
}

// An incarnation identifies a node from one start until it stops. Two can collide, so use it only
// where a mistake is safe, as in reportDeadNodes.
type incarnation struct {
	node nodeHash
	boot uint16 // random
}

// A nodeHash is a 24-bit hash of a node's ID.
type nodeHash uint32

func hashNodeID(id string) nodeHash { return nodeHash(crc32.ChecksumIEEE([]byte(id)) >> 8) }

func newIncarnation(id string) incarnation {
	return incarnation{node: hashNodeID(id), boot: uint16(backend.NewNonce().Hi)}
}

// replaces reports whether other is a different incarnation of the same node.
func (i incarnation) replaces(other incarnation) bool {
	return i.node == other.node && i.boot != other.boot
}

// The state machine knows nothing of nodes. All it keeps of a session's connection is the low half
// of the last attach's nonce, so that half names the incarnation:
//
//	node (24 bits) | boot (16 bits) | random (24 bits)
//
// The high half is random, and keeps the nonce unique.
const (
	bootShift = 24
	nodeShift = bootShift + 16
)

// attachNonce returns a new nonce for an attach through this incarnation.
func (i incarnation) attachNonce() api.Nonce {
	nonce := backend.NewNonce()
	nonce.Lo = uint64(i.node)<<nodeShift | uint64(i.boot)<<bootShift | nonce.Lo&(1<<bootShift-1)
	return nonce
}

// incarnationOf decodes the low half of an attachNonce.
func incarnationOf(attach uint64) incarnation {
	return incarnation{node: nodeHash(attach >> nodeShift), boot: uint16(attach >> bootShift)}
}
