package peers

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport"
)

// A RequestKind identifies the operation of a control request.
type RequestKind string

const (
	RequestProbe           RequestKind = "probe"            // get the receiver's report
	RequestIdentify        RequestKind = "identify"         // like probe, but the receiver does not check the sender
	RequestPromise         RequestKind = "promise"          // promise to join the sender's proposed cluster
	RequestAdmit           RequestKind = "admit"            // admit Member to the sender's cluster
	RequestChange          RequestKind = "change"           // to the leader: apply one step of a membership change
	RequestCheckMembership RequestKind = "check_membership" // to the leader: check that the sender is a member
	RequestCompare         RequestKind = "compare"          // exchange outcome hashes
	RequestDigest          RequestKind = "digest"           // get the state digest at an index
	RequestRemoved         RequestKind = "removed"          // prompt the receiver to check its membership
	RequestLeaderDown      RequestKind = "leader_down"      // confirm that the leader is down; get the last index
	RequestHealth          RequestKind = "health"           // get the applied index and disk usage
	RequestUpgrade         RequestKind = "upgrade"          // to a fleet's leader: check or finalize an upgrade
)

// A Request is the only message that the dialer sends on a control stream.
type Request struct {
	stamp
	Kind   RequestKind `json:"kind"`
	From   NodeReport  `json:"from"`
	Member member.Ref  `json:"member,omitzero"` // the node to admit
	// Step is part of the membership change identified by Change. MoreSteps blocks other changes
	// until this change's next step.
	Step      *planner.Step `json:"step,omitempty"`
	Change    api.Nonce     `json:"change,omitzero"`
	MoreSteps bool          `json:"more_steps,omitempty"`
	Check     fsm.Check     `json:"check,omitzero"` // see Reply.Check
	// Silent makes RequestLeaderDown ask about the leader's silence instead of its exit.
	Silent bool `json:"silent,omitempty"`
	// Fresh makes RequestHealth test the receiver's work now, which can take seconds.
	Fresh bool `json:"fresh,omitempty"`
	// Finalize makes RequestUpgrade raise the feature level, if all nodes support that.
	Finalize bool `json:"finalize,omitempty"`
}

// A Reply is the response to a Request.
type Reply struct {
	stamp
	From    NodeReport `json:"from"`
	Refusal Refusal    `json:"refusal,omitzero"`
	// Check is the responder's outcome hash (RequestCompare), state digest (RequestDigest) or last
	// log index (RequestLeaderDown).
	Check   fsm.Check         `json:"check,omitzero"`
	Witness bool              `json:"witness,omitempty"` // see machine.Statement
	Health  *admin.NodeHealth `json:"health,omitempty"`
	Upgrade *admin.Upgrade    `json:"upgrade,omitempty"`
}

// A refusalCode determines what the refused node should do.
type refusalCode string

const (
	// RefusedUnavailable means retry later, or on another node.
	RefusedUnavailable refusalCode = "unavailable"
	// RefusedUnknown means that the request might have taken effect, or still might. Retry it.
	RefusedUnknown refusalCode = "unknown_outcome"
	// RefusedNotLeader means retry on the leader.
	RefusedNotLeader refusalCode = "not_leader"
	// RefusedInvalidStep means that the step is invalid or would lose quorum. Retrying does not
	// help.
	RefusedInvalidStep refusalCode = "invalid_step"
	// RefusedIDInUse means that the refused node is empty but has a member's ID. It waits for an
	// operator to run lockd members replace.
	RefusedIDInUse refusalCode = "id_in_use"
	// RefusedUnreachable means that, judging by the leader's recent contacts, the step would lose
	// quorum or needs an unreachable node. A retry might succeed.
	RefusedUnreachable refusalCode = "unreachable"
	// RefusedRemoved means that the node is no longer a member. It is final.
	RefusedRemoved refusalCode = "removed"
	// RefusedIncompatible means that the node's data directory was restored from before it became a
	// member, or that the cluster cannot use its build. It is final.
	RefusedIncompatible refusalCode = "incompatible"
	// refusedMoved means that the cluster knows the node at another address. It is final.
	refusedMoved refusalCode = "moved"
	// refusedDuplicate means that another process responds at the node's address. It is final.
	refusedDuplicate refusalCode = "duplicate"
)

// A Refusal explains why a request was refused. The zero value means that it was accepted.
type Refusal struct {
	Code   refusalCode `json:"code"`
	Reason string      `json:"reason"` // completes "node X ..."
}

// Final reports whether the refused node must stop because it needs an operator.
func (r Refusal) Final() bool {
	return r.Code == RefusedIncompatible || r.Code == RefusedRemoved || r.AsCopy()
}

// AsCopy reports whether the node is refused because another process has its data directory.
func (r Refusal) AsCopy() bool { return r.Code == refusedMoved || r.Code == refusedDuplicate }

// A RefusedError is a peer's refusal.
type RefusedError struct {
	Peer string
	Refusal
}

func (e *RefusedError) Error() string { return fmt.Sprintf("node %s %s", e.Peer, e.Reason) }

// Control stream frame types.
const (
	frameRequest transport.FrameType = 1
	frameReply   transport.FrameType = 2
)

const (
	// ControlTimeout limits a control request's round trip, including the dial. The slowest part is
	// an fsync on the peer.
	ControlTimeout = 3 * time.Second
	// AddMemberTimeout limits a membership change request. It covers a commit, which might need the
	// new member.
	AddMemberTimeout = 10 * time.Second
	// KnownMax limits the length of each list in a NodeReport.
	KnownMax = 64
)

var errBadMessage = errors.New("bad control message")

// check validates a report received on c.
func (r *NodeReport) check(c *transport.Conn) error {
	switch peer := c.Peer; {
	case r.ID != peer.ID || r.Instance != member.Instance(peer.Instance):
		return fmt.Errorf("%w: from %q, but the handshake was from %q", errBadMessage, r.ID, peer.ID)
	case member.ValidID(r.ID) != nil || member.ValidAddress(r.Address, member.Dialable) != nil:
		return fmt.Errorf("%w: id %q, address %q", errBadMessage, r.ID, r.Address)
	case len(r.KnownPeers) > KnownMax || len(r.PendingMembers) > KnownMax:
		return fmt.Errorf("%w: a list is too long", errBadMessage)
	}
	for _, address := range r.KnownPeers {
		if member.ValidAddress(address, member.Dialable) != nil {
			return fmt.Errorf("%w: address %q", errBadMessage, address)
		}
	}
	return nil
}

// exchange sends q on c and returns the reply. It closes c.
func (p *Peers) exchange(ctx context.Context, c *transport.Conn, q Request) (r Reply, err error) {
	defer c.Close()
	q.stamp = p.stamp()
	err = within(ctx, c, func() error {
		if err := writeJSON(c, frameRequest, q); err != nil {
			return err
		}
		if err := readJSON(c, frameReply, &r); err != nil {
			return err
		}
		if err := r.From.check(c); err != nil {
			return err
		}
		p.NoteClock(c.Peer.ID, r.Clock)
		return nil
	})
	return r, err
}

// Respond reads one request from c, sends the reply that handle returns, and closes c.
//
// The request must arrive within ControlTimeout. A later one could be a delayed duplicate of a step
// that its sender has since retried, and undo the next membership change. This limit is not scaled:
// it spans one round trip, and must not exceed that of any sender.
func (p *Peers) Respond(ctx context.Context, c *transport.Conn, handle func(Request) Reply) error {
	defer c.Close()
	return within(ctx, c, func() error {
		//fault:control-request-outlives-its-sender skip
		_ = c.SetReadDeadline(time.Now().Add(ControlTimeout)) // fails only if the read will
		var q Request
		if err := readJSON(c, frameRequest, &q); err != nil {
			return err
		}
		if err := q.From.check(c); err != nil {
			return err
		}
		p.NoteClock(c.Peer.ID, q.Clock)
		r := handle(q)
		r.stamp = p.stamp()
		return writeJSON(c, frameReply, r)
	})
}

func writeJSON(c *transport.Conn, t transport.FrameType, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return transport.NewFrameWriter(c).Write(t, data)
}

func readJSON(c *transport.Conn, t transport.FrameType, v any) error {
	got, data, err := transport.NewFrameReader(c).Read()
	if err != nil {
		return err
	}
	if got != t {
		return fmt.Errorf("%w: frame type %d, want %d", errBadMessage, got, t)
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%w: %w", errBadMessage, err)
	}
	return nil
}

// A NodeReport describes a node. It is part of every control message, and opens every other stream.
type NodeReport struct {
	member.Ref
	Boot    member.Instance `json:"boot_id"` // random per process; distinguishes copies of a data directory
	Address string          `json:"address"`
	Expect  int             `json:"bootstrap_expect"`
	Level   api.Level       `json:"level"` // the highest feature level that the node's build supports
	MoveState

	AwaitBackup bool `json:"await_backup,omitempty"` // the cluster being formed replaces a lost one

	Promised member.Ref       `json:"promised_to"`
	Cluster  member.ClusterID `json:"cluster_id"`
	// SeenCluster is a cluster that this empty node has met, and that might still exist.
	SeenCluster member.ClusterID `json:"seen_cluster,omitzero"`
	// PendingMembers lists the IDs of the nodes that the bootstrap node is about to add.
	PendingMembers []string `json:"pending_members,omitempty"`
	// KnownPeers lists the addresses of recently contacted nodes.
	KnownPeers []string `json:"known_peers,omitempty"`
}

// A process identifies one run of a node: its data directory, boot ID and advertised address.
type process struct {
	instance, boot member.Instance
	address        string
}

func (r NodeReport) process() process { return process{r.Instance, r.Boot, r.Address} }

func (r NodeReport) Empty() bool     { return !r.Cluster.Known() }
func (r NodeReport) Proposing() bool { return r.Empty() && r.Promised == r.Ref }

// A preamble is a short message at the start of a Raft or forward stream: a u16 length and JSON.
// Unlike frames, preambles are read unbuffered, because the bytes after them belong to another
// reader.
const preambleSizeMax = 4096

func writePreamble(w io.Writer, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if len(data) > preambleSizeMax {
		return fmt.Errorf("%w: preamble of %d bytes exceeds the limit of %d", errBadMessage, len(data), preambleSizeMax)
	}
	_, err = w.Write(append(binary.LittleEndian.AppendUint16(nil, uint16(len(data))), data...))
	return err
}

func readPreamble(r io.Reader, v any) error {
	var size [2]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return err
	}
	n := binary.LittleEndian.Uint16(size[:])
	if n > preambleSizeMax {
		return fmt.Errorf("%w: preamble of %d bytes exceeds the limit of %d", errBadMessage, n, preambleSizeMax)
	}
	data := make([]byte, n)
	if _, err := io.ReadFull(r, data); err != nil {
		return err
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%w: %w", errBadMessage, err)
	}
	return nil
}

// announceTimeout limits an announcement's round trip, including the dial-back.
const announceTimeout = 2 * ControlTimeout

// within calls run, which does I/O on c, and closes c if ctx is done first.
func within(ctx context.Context, c net.Conn, run func() error) error {
	stop := context.AfterFunc(ctx, func() { c.Close() })
	err := run()
	if !stop() {
		return context.Cause(ctx)
	}
	return err
}
