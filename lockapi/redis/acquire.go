package redis

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An acquire is what is known of an OpAcquire, until its client needs no answer about it any more.
type acquire struct {
	session *session
	seq     fsm.Seq
	owner   string
	wants   []fsm.LockSpec
	gate    []fsm.LockSpec // what it wants from the machine, in place of wants
	minHold time.Duration
	waits   bool // if it is refused
	queues  bool // in Redis, while it waits

	decided chan struct{} // closed when answer or err is there
	answer  fsm.Result
	err     error
	over    chan struct{} // closed when it neither waits nor holds anything any more
	wake    chan struct{} // capacity 1: it may get its names now

	// b.mu guards the fields below.
	accepted bool        // the machine has granted or queued it
	shut     fsm.GrantID // this package's, if the gate is shut
	grant    fsm.GrantID
	least    time.Duration  // when its MinHold is over
	entered  []*hold        // one for each of wants, which count it; nil if it has no name
	held     []fsm.HeldView // what it has entered last
	count    uint32         // of the first name's hold
	place    place
	refusal  fsm.Result
	definite bool // the refusal: it does not wait
	lost     bool // its keys, and so the grant
	// The answers and events that are about it: it is needed until the client has acknowledged them.
	last  fsm.Seq
	event fsm.EventID
}

// stamp notes what a has entered, which is all that it wants.
func (a *acquire) stamp() {
	a.held = a.held[:0]
	for _, h := range a.entered {
		a.held = append(a.held, fsm.HeldView{LockSpec: h.want, Token: h.token})
	}
	a.count = uint32(a.entered[0].count)
}

// refuse notes why a cannot be granted now, because of one of its names.
func (a *acquire) refuse(want int, why fsm.Result) {
	a.refusal = why
	a.refusal.Position = uint32(want + 1)
}

// gateOf is the name in the machine that stands for the wants of one command.
func gateOf(c *fsm.Command) []fsm.LockSpec {
	content := binary.LittleEndian.AppendUint64(nil, uint64(c.Session))
	content = binary.LittleEndian.AppendUint64(content, uint64(c.Seq))
	for _, w := range c.Specs {
		content = fmt.Appendf(content, "%q %d %d %d %d,", w.Name, w.Kind, w.Mode, w.Permits, w.Limit)
	}
	return []fsm.LockSpec{{Name: fmt.Sprintf("%x", sha256.Sum256(content)), Kind: fsm.KindLock, Mode: fsm.Exclusive}}
}

// acquire does an OpAcquire, which is valid. The request to Redis goes on if ctx ends.
func (b *Backend) acquire(ctx context.Context, c fsm.Command, minHold time.Duration) (fsm.Result, error) {
	inner := c
	inner.Specs = gateOf(&c)
	if err := b.lockFresh(ctx, 0); err != nil {
		return fsm.Result{}, b.failure(err)
	}
	var a *acquire
	first := false
	if s := b.sessions[c.Session]; s != nil {
		if a = s.acquires[c.Seq]; a == nil {
			first, a = true, b.newAcquire(s, &c, inner.Specs, minHold)
			b.machine.Go(func() { b.decide(a, inner) })
		}
	}
	b.mu.Unlock()
	if a != nil {
		select {
		case <-a.decided:
		case <-ctx.Done():
			return fsm.Result{}, fmt.Errorf("redis: %w: %w", backend.ErrUnknown, ctx.Err())
		}
		if first || a.err != nil {
			return a.answer, a.err
		}
		if a.definite {
			inner.Wait = 0 // as the first time
		}
	}
	answer, _, err := b.act(ctx, c.Session, inner) // a repeat, or of no session: the machine knows the answer
	return answer, err
}

func (b *Backend) newAcquire(s *session, c *fsm.Command, gate []fsm.LockSpec, minHold time.Duration) *acquire {
	a := &acquire{
		session: s, seq: c.Seq, owner: c.Owner, wants: slices.Clone(c.Specs), gate: gate, minHold: minHold, waits: c.Wait != 0, queues: b.queues(c),
		decided: make(chan struct{}), over: make(chan struct{}), wake: make(chan struct{}, 1), last: c.Seq,
	}
	s.acquires[c.Seq], b.gates[gate[0].Name] = a, a
	return a
}

// decide asks Redis, and then has the machine answer.
func (b *Backend) decide(a *acquire, c fsm.Command) {
	defer close(a.decided)
	err := b.take(a)
	if err == nil {
		err = b.lockFresh(b.ctx, a.session.id)
	}
	if err != nil {
		b.mu.Lock()
	}
	defer b.mu.Unlock()
	if a.entered == nil && a.refusal.Status != fsm.StatusBusy {
		a.definite, c.Wait = true, 0
	}
	switch {
	case err != nil:
	case a.entered == nil && !b.shut(a): // refused, or lost since
		err = backend.ErrUnavailable
	default:
		a.answer = b.apply(c)
		b.prune(&c)
	}
	if !a.accepted {
		b.leave(a)
		b.open(a)
		b.finish(a)
	}
	if err != nil {
		a.err = b.failure(err)
		b.drop(a) // the client sends it again
	}
	b.flush()
}
