package redis

import (
	"container/list"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
)

// An acquire tracks an OpAcquire until its client has acknowledged all its responses and events.
type acquire struct {
	session *session
	seq     api.Seq
	owner   string
	shown   ownerField
	wants   []api.LockSpec
	gate    []api.LockSpec // what the state machine is asked for instead of wants
	minHold time.Duration
	claim   lasting.Claim // its own or its session's, whichever is longer
	waiting waitKind
	reader  readerKind
	began   time.Duration

	decided chan struct{} // closed when result or err is set
	result  api.Result
	err     error
	over    chan struct{} // closed when it no longer waits or holds anything
	wake    chan struct{} // capacity 1: its names may be available

	// b.mu guards the fields below.
	accepted bool        // the state machine has granted or queued it
	blocker  api.GrantID // this package's grant of the gate, while blocked
	grant    api.GrantID
	least    time.Duration  // when its MinHold expires; see also Backend.lose
	entered  []*localHold   // the hold for each of wants; nil if it holds nothing
	held     []api.HeldView // the holds it last entered
	count    uint32         // reentry count of the first hold
	release  confirmation   // of the end of its grant
	position position
	refusal  api.Result
	definite bool // the refusal is final: it does not wait
	rejected bool // its last request was denied, or conflicted with the kind or limit of a name
	failed   bool // its last request ended with an error
	unwanted bool // it was abandoned or has left its queue, perhaps during a request
	lost     bool // its keys were lost, and the grant with them
	// Its latest response and event. The acquire is kept until the client acknowledges both.
	last  api.Seq
	event api.EventID

	// Set when it is queued: see line.go.
	line    *list.List // of *acquire
	inLine  *list.Element
	arrival uint64        // orders the waiters of different lines
	active  chan struct{} // closed when it may ask Redis
}

// A waitKind says what an acquire does if Redis refuses it.
type waitKind uint8

const (
	waitsNever    waitKind = iota
	waitsUnqueued          // it asks again, and has no position in Redis
	waitsInQueue           // it waits in the Redis queue
)

// A readerKind says how an acquire that reads a lock treats waiting writers: see acquire.asker.
type readerKind uint8

const (
	notReader      readerKind = iota
	yieldingReader            // it waits for earlier writers
	nestedReader              // it is within another grant, and passes all writers
)

func readerKindOf(specs []api.LockSpec, nested bool) readerKind {
	switch {
	case !slices.ContainsFunc(specs, func(w api.LockSpec) bool { return limitOf(&w) == 0 }):
		return notReader
	case nested:
		return nestedReader
	}
	return yieldingReader
}

// stamp records the holds of a, which has entered all its names.
func (a *acquire) stamp() {
	a.held = a.held[:0]
	for _, h := range a.entered {
		a.held = append(a.held, api.HeldView{LockSpec: h.want, Token: h.token})
	}
	a.count = uint32(a.entered[0].count)
}

// refuse records which of a's names cannot be granted now, and why.
func (a *acquire) refuse(want int, why api.Result) {
	a.refusal = why
	a.refusal.Blame(want)
}

// gateOf returns the state machine lock that stands in for the specs of a command.
func gateOf(c *api.Command) []api.LockSpec {
	content := make([]byte, 0, 128) // usually enough, and on the stack
	content = binary.AppendUvarint(content, uint64(c.Session))
	content = binary.AppendUvarint(content, uint64(c.Seq))
	for _, w := range c.Specs {
		content = append(content, byte(w.Kind), byte(w.Mode))
		content = binary.AppendUvarint(content, uint64(w.Permits))
		content = binary.AppendUvarint(content, uint64(w.Limit))
		content = binary.AppendUvarint(content, uint64(len(w.Name)))
		content = append(content, w.Name...)
	}
	sum := sha256.Sum256(content)
	return []api.LockSpec{{Name: hex.EncodeToString(sum[:]), Kind: api.KindLock, Mode: api.Exclusive}}
}

// acquire executes a valid OpAcquire. The Redis request continues even if ctx is done.
func (b *Backend) acquire(ctx context.Context, c api.Command, minHold time.Duration, nested bool) (api.Result, error) {
	inner := c
	inner.Specs = gateOf(&c)
	if err := b.lockFresh(ctx, 0); err != nil {
		return api.Result{}, b.failure(err)
	}
	var a *acquire
	first := false
	if s := b.sessions[c.Session]; s != nil {
		a = s.acquires[c.Seq]
		if a == nil {
			first, a = true, b.newAcquire(s, &c, inner.Specs, minHold)
			a.reader = readerKindOf(c.Specs, nested)
			b.machine.Go(func() { b.decide(a, inner) })
		}
	}
	b.mu.Unlock()
	if a != nil {
		select {
		case <-a.decided:
		case <-ctx.Done():
			return api.Result{}, fmt.Errorf("redis: %w: %w", backend.ErrUnknown, ctx.Err())
		}
		if first && a.result.Status != api.StatusSessionGone || a.err != nil {
			return a.result, a.err
		}
		if a.definite {
			inner.Wait = 0 // as in the first attempt
		}
	}
	return b.execute(ctx, inner) // a retry, or no session: the state machine responds
}

func (b *Backend) newAcquire(s *session, c *api.Command, gate []api.LockSpec, minHold time.Duration) *acquire {
	a := &acquire{
		session: s, seq: c.Seq, owner: c.Owner, wants: slices.Clone(c.Specs), gate: gate, minHold: minHold,
		shown: ownerFieldOf(c.Owner), waiting: b.waitKindOf(c), began: b.now(),
		decided: make(chan struct{}), over: make(chan struct{}), wake: make(chan struct{}, 1), last: c.Seq,
	}
	if a.claim = lasting.Of(&api.Command{Op: c.Op, MinHold: api.Duration(minHold)}, nil); a.claim.Lasts < s.claim.Lasts {
		a.claim = s.claim
	}
	s.acquires[c.Seq], b.gates[gate[0].Name] = a, a
	return a
}

// decide sends the acquire to Redis and then applies it to the state machine.
func (b *Backend) decide(a *acquire, c api.Command) {
	defer close(a.decided)
	err := b.take(a)
	var notYet error // the client would retry an error, and so wait
	if a.waiting == waitsNever && errors.As(err, new(startError)) {
		notYet, err = err, nil
	}
	if err == nil {
		err = b.lockFresh(b.ctx, a.session.id)
	}
	if err != nil {
		b.mu.Lock()
	}
	defer b.mu.Unlock()
	if notYet != nil {
		a.refusal = api.Result{Status: api.StatusLate}
		a.refusal.SetAdvice(notYet.Error())
	}
	if a.entered == nil && a.refusal.Status != api.StatusBusy {
		a.definite, c.Wait = true, 0
	}
	switch {
	case err != nil:
	case a.entered == nil && !b.block(a): // refused, or lost since
		err = backend.ErrUnavailable
	default:
		a.result = b.apply(c)
		b.prune(&c)
	}
	if !a.accepted {
		b.leave(a)
		b.unblock(a)
		b.finish(a)
	}
	if err != nil {
		a.err = b.failure(err)
		b.drop(a) // the client will retry
	}
	b.flush()
}
