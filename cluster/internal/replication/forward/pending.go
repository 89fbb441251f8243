// Package forward sends the commands of this node to the leader and returns the answers.
//
// [PendingCommands] sends commands, and holds those that have no answer yet. [Link] tells it where the leader is: in
// this node, with its inbox, or at the other end of a stream, where a [Server] puts them into the inbox.
//
// Invariants: a command that was sent is either answered or has an unknown outcome, never
// "failed"; it is sent again until it is answered, and the lock machine recognizes repeats; every
// answer comes from a committed entry.
package forward

import (
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// pendingMax is how many commands may wait for their answers at one node. It bounds the
	// memory that fills up while there is no leader: at about 400 bytes each, 400 MiB.
	pendingMax = 1 << 20
	// rawInline is the size up to which an encoded command is stored inside its pending, to save
	// an allocation. Most commands fit.
	rawInline = 96
)

// errKeyReused: the caller has used one sequence number for two commands. The lock machine would
// end the session for that; here the second command is refused and not sent.
var errKeyReused = fmt.Errorf("cluster: %w: another command with the same number is under way", backend.ErrInvalid)

// A Sender sends an encoded command to the leader. Put does not block and does not keep raw. It
// returns false if the command was certainly lost; after true, it may still get lost. So callers
// wait for the answer and send again if there is none.
type Sender interface {
	Put(op fsm.Op, session fsm.SessionID, raw []byte) bool
}

// A caller waits for an answer. answer is called exactly once, by any goroutine, without locks
// held, and must not block.
type caller struct {
	answer func(fsm.Result, error)
	next   *caller
}

// A pending is a command that waits for its answer. It was sent, or will be when there is a
// leader. Several callers may wait for the same command.
type pending struct {
	key     fsm.Key
	op      fsm.Op
	session fsm.SessionID // its session, or 0
	sum     uint32
	raw     []byte // encoded; never changed
	// sent: it was given to a Sender at least once. From then on its outcome is unknown until it
	// is answered.
	sent    bool
	sentAt  time.Duration
	resends uint8 // how often it was sent again, at most resendDoublings
	refused bool  // this node leads and has refused it; it is sent again soon
	shared  bool  // a second caller has sent it too, and may have left since

	// view is set by reads, which need the state after the command: only this node's own apply
	// can answer them. The state is stored here before the callers are called.
	view **fsm.View

	// answered: the leader has answered it. It is kept until this node applies the entry and has
	// compared the results.
	answered bool
	result   fsm.Result
	at       fsm.Index // the entry with the answered command
	pos      int       // position of the command in that entry

	// after is the entry that has answered an earlier copy, and that this node may not have
	// applied yet. This copy was sent later, so only a later entry answers it, and maybe otherwise:
	// an acquire that waits is told its present place, and an open gets another session if the
	// first has ended.
	after fsm.Index

	callers    *caller
	first      caller   // storage for the first caller, to save an allocation
	prev, next *pending // in the ring of unanswered commands, or nil
	inline     [rawInline]byte
}

// PendingCommands are the commands of this node that wait for an answer. The unanswered ones form
// a ring in the order in which they were last sent.
type PendingCommands struct {
	mu         sync.Mutex // guards all below; never held while sending or answering
	byKey      map[fsm.Key]*pending
	head       pending       // head of the ring
	lastAnswer time.Duration // when the last answer came
	answerTook time.Duration // how long its command was in flight
	answeredAt fsm.Index     // the latest entry of which the leader has returned an outcome
	applied    fsm.Index     // the last entry applied here
	closed     error         // not nil: new commands are refused with it
	refused    uint64        // commands refused because there were too many
	resent     [resendReasons]uint64
	route      Sender // where commands are sent now; nil if there is no leader

	now          func() time.Duration
	applyAnswers answers // reused by the goroutine that applies entries
}

func New(now func() time.Duration) *PendingCommands {
	p := &PendingCommands{byKey: make(map[fsm.Key]*pending), now: now}
	p.head.prev, p.head.next = &p.head, &p.head
	return p
}

// A Ticket identifies one caller of a pending command.
type Ticket struct {
	pending *pending
	caller  *caller
	first   bool // this caller submitted the command first
}

// Submit registers a caller for c and sends c to the leader. c's slices must not change any more.
// On an error nothing was registered or sent. The error is an OverloadError if too many commands
// wait at this node, or if this node leads and its inbox is full. (Another leader with a full inbox
// refuses the stream as a whole. Commands on it may have been accepted before, so they are sent
// again.)
func (p *PendingCommands) Submit(c *fsm.Command, view **fsm.View, answer func(fsm.Result, error)) (Ticket, error) {
	at, to, err := p.add(c, view, answer)
	if err != nil || to == nil || to.Put(at.pending.op, c.Session, at.pending.raw) {
		return at, err
	}
	if own, ok := to.(interface{ Full() error }); ok && at.first {
		if full := own.Full(); full != nil && p.retract(at) {
			return Ticket{}, fmt.Errorf("cluster: %w", full)
		}
	}
	p.noteRefused(at.pending)
	return at, nil
}

func (p *PendingCommands) add(c *fsm.Command, view **fsm.View, answer func(fsm.Result, error)) (Ticket, Sender, error) {
	var room [rawInline]byte
	raw := fsm.AppendCommand(room[:0], c)
	key, sum := c.Key(), fsm.Sum(raw)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != nil {
		return Ticket{}, nil, p.closed
	}
	// SetRoute stores a new route first, and then collects the commands to send again. So every command goes to the new route.
	to := p.route
	w, after := p.byKey[key], fsm.Index(0)
	if w != nil && w.answered {
		after = w.at
	} else if w != nil {
		if w.sum != sum {
			return Ticket{}, nil, errKeyReused
		}
		// A second caller, or the same one again because it doubts that the command arrived:
		// send it once more.
		extra := &caller{answer: answer, next: w.callers}
		w.callers, w.shared = extra, true
		w.sent = w.sent || to != nil
		return Ticket{pending: w, caller: extra}, to, nil
	}
	if len(p.byKey) >= pendingMax {
		p.refused++
		return Ticket{}, nil, fmt.Errorf("cluster: %w", backend.Overloaded("commands under way at this node", pendingMax))
	}
	w = &pending{key: key, op: c.Op, session: c.Session, sum: sum, view: view, after: after}
	w.raw = append(w.inline[:0], raw...)
	w.first.answer = answer
	w.callers = &w.first
	if to != nil {
		w.sent, w.sentAt = true, p.now()
	}
	p.byKey[key] = w
	p.link(w)
	return Ticket{w, w.callers, true}, to, nil
}

func (p *PendingCommands) link(w *pending) {
	last := p.head.prev
	last.next, w.prev, w.next, p.head.prev = w, last, &p.head, w
}

func (p *PendingCommands) unlink(w *pending) {
	if w.next != nil {
		w.prev.next, w.next.prev = w.next, w.prev
		w.prev, w.next = nil, nil
	}
}

func (p *PendingCommands) drop(w *pending) {
	p.unlink(w)
	w.callers = nil
	if p.byKey[w.key] == w {
		delete(p.byKey, w.key)
	}
}
