// Package forward sends this node's commands to the leader and returns the responses.
//
// [PendingCommands] holds each command until it has a response. [Link] tells it where the leader
// is: either this node, with its inbox, or the other end of a stream, where a [Server] feeds the
// inbox.
//
// # Safety
//
// Invariant: a command that was sent gets its own outcome from a committed entry, even before this
// node has applied that entry, or has an unknown outcome. Only a malformed one is rejected earlier.
//
// Assumptions:
//
//   - The leader returns an outcome only after it has applied the entry. Enforced by package
//     leader.
//   - A response is not for an earlier attempt, or another command with the same key. Enforced by
//     [PendingCommands.fromLeader].
//   - The leader's state has not diverged. Checked afterwards by [PendingCommands.verify].
//   - A resent command has no second effect. Enforced by fsm/session_window.go.
//   - A commit notice commits no other entry at its index: it names the entry's term. Enforced by
//     Learn in package raftpatch.
package forward

import (
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
)

// pendingMax is how many commands may be pending on one node. It bounds the memory that fills up
// while there is no leader: about 300 MiB, at 300 bytes each.
const pendingMax = 1 << 20

// A Sender sends an encoded command to the leader. Put does not block or retain raw. It returns
// false if the command was definitely dropped. It can still be lost after true, so callers resend
// it if there is no response.
type Sender interface {
	Put(op api.Op, session api.SessionID, raw []byte) bool
}

type command = pending.Command[commandState]

type commandState struct {
	session api.SessionID // or 0
	caller  caller.Caller // or nil
	sentAt  time.Duration
	sum     uint32 // api.Sum
	sent    bool   // a Sender has seen it, so its outcome is unknown until there is a response
	resends uint8  // at most resendDoublings
	refused bool   // this node is the leader and dropped it; resend it soon
	shared  bool   // a second caller has also sent it, and may have withdrawn since
	inLog   bool   // a read that the leader has committed; do not resend it

	// view is set for reads, which need the state after the command and so must wait for the local
	// apply. The state is stored there before the callers are called.
	view **fsm.View

	// after is the entry that responded to an earlier attempt, which this node might not have
	// applied yet. Only a later entry responds to this attempt, possibly with a different result: a
	// queued acquire gets its current position, and an open no longer gets its session if that has
	// ended.
	after api.Index
}

// PendingCommands holds this node's commands that are waiting for a response.
type PendingCommands struct {
	now     func() time.Duration
	buffers sync.Pool         // of *[]byte, for encoding
	found   pending.Responses // used by the goroutine that applies entries

	mu           sync.Mutex                  // guards the fields below; never held while sending or responding
	table        pending.Table[commandState] // in the order in which commands were last sent
	unverified   map[api.Key]leaderResponse
	lastResponse time.Duration // when the last response arrived
	lastLatency  time.Duration // how long its command was in flight
	respondedAt  api.Index     // the latest entry for which the leader has returned an outcome
	applied      api.Index     // the last entry applied locally
	closed       error         // if not nil, new commands fail with it
	refused      uint64        // commands rejected because there were too many
	resent       [resendReasons]uint64
	route        Sender // nil if there is no leader
}

// New returns an empty PendingCommands without a route.
func New(now func() time.Duration) *PendingCommands {
	p := &PendingCommands{now: now, unverified: make(map[api.Key]leaderResponse)}
	p.buffers.New = func() any { return new([]byte) }
	return p
}

// Submit registers a caller for c and sends c to the leader. After an error, nothing was registered
// or sent. The error is an OverloadError if too many commands are pending on this node, or if this
// node is the leader and its inbox is full. (A remote leader with a full inbox refuses the stream
// as a whole. Its commands may have been accepted earlier, so they are resent.)
//
// c is sent only while client, if not nil, wants it. Otherwise it fails with caller.ErrGone.
func (p *PendingCommands) Submit(
	client caller.Caller, c *api.Command, view **fsm.View, respond pending.Func,
) (pending.Ticket, error) {
	if client != nil && !client.Wants(c.Op, caller.New) {
		return pending.Ticket{}, NeverSent(caller.ErrGone)
	}
	buffer := p.buffers.Get().(*[]byte)
	defer p.buffers.Put(buffer)
	*buffer = api.AppendCommand((*buffer)[:0], c)
	ticket, to, err := p.add(client, c, *buffer, view, respond)
	if err != nil {
		return ticket, err
	}
	if to == nil || to.Put(c.Op, c.Session, *buffer) {
		return ticket, nil
	}
	if inbox, ok := to.(interface{ Full() error }); ok {
		if full := inbox.Full(); full != nil && p.retract(ticket) {
			return pending.Ticket{}, fmt.Errorf("cluster: %w", full)
		}
	}
	p.noteRefused(c.Key())
	return ticket, nil
}

// add registers a caller and returns where to send the command. SetRoute stores the new route
// before it collects the commands to resend, so every command reaches the new route.
func (p *PendingCommands) add(
	client caller.Caller, c *api.Command, raw []byte, view **fsm.View, respond pending.Func,
) (pending.Ticket, Sender, error) {
	key, sum := c.Key(), api.Sum(raw)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != nil {
		return pending.Ticket{}, nil, p.closed
	}
	if p.size() >= pendingMax && p.table.Get(key) == nil {
		p.refused++
		full := backend.Overloaded("commands in flight on this node", pendingMax)
		return pending.Ticket{}, nil, fmt.Errorf("cluster: %w", full)
	}
	w, ticket, err := p.table.Add(key, c.Op, raw, respond)
	if err != nil {
		return ticket, nil, fmt.Errorf("cluster: %w", err)
	}
	if w.Callers() > 1 {
		w.State.shared = true // the caller suspects that the command was lost, so it is sent again
		w.State.caller = nil  // its call can now return before the command is removed
	} else {
		w.State = commandState{session: c.Session, caller: client, sum: sum, view: view, sentAt: p.now()}
		if earlier, ok := p.unverified[key]; ok {
			w.State.after = earlier.at
			delete(p.unverified, key)
		}
	}
	w.State.sent = w.State.sent || p.route != nil
	return ticket, p.route, nil
}

func (p *PendingCommands) size() int { return p.table.Len() + len(p.unverified) }
