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
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport"
)

// A RequestKind says what a control request asks for.
type RequestKind string

const (
	RequestProbe      RequestKind = "probe"   // who are you?
	RequestWho        RequestKind = "who"     // the same, from a node that checks the receiver; it is not checked in return
	RequestPromise    RequestKind = "promise" // promise to join the cluster that I propose
	RequestAdmit      RequestKind = "admit"   // you belong to my cluster, if you are the node in Member
	RequestChange     RequestKind = "change"  // to the leader: take this step of a change of the membership
	RequestMember     RequestKind = "member"  // to the leader: am I still a member?
	RequestCompare    RequestKind = "compare" // this is my hash of outcomes, what is yours?
	RequestDigest     RequestKind = "digest"  // what was the digest of your state after this entry?
	RequestRemoved    RequestKind = "removed" // ask that now: you were removed
	RequestLeaderGone RequestKind = "gone"    // does your leader refuse connections? What is your last entry then?
	RequestHealth     RequestKind = "health"  // how far have you applied the log, and how full is your disk?
)

// A Request is the one message on a control stream from the dialer.
type Request struct {
	Kind   RequestKind `json:"kind"`
	From   Report      `json:"from"`
	Member member.Ref  `json:"member,omitzero"` // the node to admit
	// Step belongs to the change of the membership that Change identifies. Keep: until its next step no other change gets a turn.
	Step   *planner.Step `json:"step,omitempty"`
	Change fsm.Nonce     `json:"change,omitzero"`
	Keep   bool          `json:"keep,omitempty"`
	Check  fsm.Check     `json:"check,omitzero"` // see Reply.Check
}

// A Reply is the answer to a Request.
type Reply struct {
	From    Report  `json:"from"`
	Refusal Refusal `json:"refusal,omitzero"`
	// Check is the responder's hash of outcomes (RequestCompare), its state digest (RequestDigest),
	// or the index of its last log entry (RequestLeaderGone).
	Check   fsm.Check         `json:"check,omitzero"`
	Witness bool              `json:"witness,omitempty"` // see machine.Statement
	Health  *admin.NodeHealth `json:"health,omitempty"`
}

// A refusalCode says what the refused node should do.
type refusalCode string

const (
	// RefusedNow: try again later, or ask another node.
	RefusedNow refusalCode = "now"
	// RefusedDoubt: it may be done, now or later. Ask again.
	RefusedDoubt refusalCode = "doubt"
	// RefusedNotLeader: ask the leader.
	RefusedNotLeader refusalCode = "not leader"
	// RefusedStep: the step would lose the majority, or make no sense. Waiting does not help.
	RefusedStep refusalCode = "step"
	// RefusedTaken: this node is empty, and its id is that of a member. It can take that member's place (lockd members replace), and waits.
	RefusedTaken refusalCode = "taken"
	// RefusedContacts: the step would lose the majority, or needs a node that does not answer, as far as the leader has heard. That may
	// be otherwise a moment later.
	RefusedContacts refusalCode = "contacts"
	// RefusedRemoved: this node is no member any more. Final.
	RefusedRemoved refusalCode = "removed"
	// RefusedReplaced: this node's data directory was restored from before it was a member, or the cluster cannot use this build. Final.
	RefusedReplaced refusalCode = "replaced"
	// refusedMoved: the cluster knows this node at another address. Final.
	refusedMoved refusalCode = "moved"
	// refusedCopied: another process answers at this node's address. Final.
	refusedCopied refusalCode = "copied"
)

// A Refusal is why a request was refused. The zero value means that it was not.
type Refusal struct {
	Code   refusalCode `json:"code"`
	Reason string      `json:"reason"` // completes "node X ..."
}

// Final tells whether the refused node must stop, because only an operator can help.
func (r Refusal) Final() bool {
	return r.Code == RefusedReplaced || r.Code == RefusedRemoved || r.Code == refusedMoved || r.Code == refusedCopied
}

// A RefusedError is a refusal by a peer.
type RefusedError struct {
	Peer string
	Refusal
}

func (e *RefusedError) Error() string { return fmt.Sprintf("node %s %s", e.Peer, e.Reason) }

// Frames of a control stream.
const (
	frameRequest transport.FrameType = 1
	frameReply   transport.FrameType = 2
)

const (
	// ControlTimeout bounds a control request with its reply, connecting included. The slowest part
	// is an fsync at the peer.
	ControlTimeout = 3 * time.Second
	// AddMemberTimeout bounds a request to change the members: a commit, which may need the new
	// member.
	AddMemberTimeout = 10 * time.Second
	// KnownMax bounds the length of the lists in a Report.
	KnownMax = 64
)

var errBadMessage = errors.New("bad control message")

// check validates a report that was received on c.
func (r *Report) check(c *transport.Conn) error {
	switch peer := c.Peer; {
	case r.ID != peer.ID || r.Instance != member.Instance(peer.Instance):
		return fmt.Errorf("%w: from %q, but the handshake was from %q", errBadMessage, r.ID, peer.ID)
	case member.ValidID(r.ID) != nil || member.ValidAddress(r.Address, member.Dialable) != nil:
		return fmt.Errorf("%w: id %q, address %q", errBadMessage, r.ID, r.Address)
	case len(r.Known) > KnownMax || len(r.Chosen) > KnownMax:
		return fmt.Errorf("%w: a list is too long", errBadMessage)
	}
	for _, address := range r.Known {
		if member.ValidAddress(address, member.Dialable) != nil {
			return fmt.Errorf("%w: address %q", errBadMessage, address)
		}
	}
	return nil
}

// exchange sends q on c and returns the reply. It closes c.
func exchange(ctx context.Context, c *transport.Conn, q Request) (r Reply, err error) {
	defer c.Close()
	err = within(ctx, c, func() error {
		if err := writeJSON(c, frameRequest, q); err != nil {
			return err
		}
		if err := readJSON(c, frameReply, &r); err != nil {
			return err
		}
		return r.From.check(c)
	})
	return r, err
}

// Answer reads one request from c, and sends the reply that handle returns. It closes c.
func Answer(ctx context.Context, c *transport.Conn, handle func(Request) Reply) error {
	defer c.Close()
	return within(ctx, c, func() error {
		var q Request
		if err := readJSON(c, frameRequest, &q); err != nil {
			return err
		}
		if err := q.From.check(c); err != nil {
			return err
		}
		return writeJSON(c, frameReply, handle(q))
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

// A Report is what a node tells about itself in every message, and first on every stream.
type Report struct {
	member.Ref
	Boot    member.Instance `json:"boot"` // random number of the process; tells apart processes on copies of a data directory
	Address string          `json:"address"`
	Expect  int             `json:"expect"`
	Level   fsm.Level       `json:"level"` // the highest feature level that its build knows; see Knows
	MoveState

	AwaitBackup bool `json:"await_backup,omitempty"` // the cluster that it forms is to take the place of a lost one

	Promised member.Ref       `json:"promised_to"`
	Cluster  member.ClusterID `json:"cluster_id"`
	// Chosen are the ids of the nodes that the founding node is about to add.
	Chosen []string `json:"chosen,omitempty"`
	// Known are the addresses of nodes that were heard from lately.
	Known []string `json:"known,omitempty"`
}

// A process of a node is where that says to be, and on which disk it runs.
type process struct {
	instance, boot member.Instance
	address        string
}

func (r Report) process() process { return process{r.Instance, r.Boot, r.Address} }

func (r Report) Empty() bool     { return !r.Cluster.Known() }
func (r Report) Proposing() bool { return r.Empty() && r.Promised == r.Ref }

// Notes are short messages at the beginning of a raft or forward stream: a length u16 and JSON.
// Unlike frames they are read without buffering, because the bytes after them belong to another
// reader.
const noteSizeMax = 4096

func writeNote(w io.Writer, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if len(data) > noteSizeMax {
		return fmt.Errorf("%w: a note of %d bytes, at most %d are allowed", errBadMessage, len(data), noteSizeMax)
	}
	_, err = w.Write(append(binary.LittleEndian.AppendUint16(nil, uint16(len(data))), data...))
	return err
}

func readNote(r io.Reader, v any) error {
	var size [2]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return err
	}
	n := binary.LittleEndian.Uint16(size[:])
	if n > noteSizeMax {
		return fmt.Errorf("%w: a note of %d bytes, at most %d are allowed", errBadMessage, n, noteSizeMax)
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

// announceTimeout bounds an announcement and its answer, the call back included.
const announceTimeout = 2 * ControlTimeout

// within runs run, which reads and writes c, and closes c if ctx ends before.
func within(ctx context.Context, c net.Conn, run func() error) error {
	stop := context.AfterFunc(ctx, func() { c.Close() })
	err := run()
	if !stop() {
		return context.Cause(ctx)
	}
	return err
}
