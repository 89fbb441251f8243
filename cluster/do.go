package cluster

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A call is one call of Do that waits for its answer. Calls are pooled, because each needs a
// channel.
type call struct {
	done   chan struct{} // capacity 1
	result fsm.Result
	err    error
	answer func(fsm.Result, error) // sets the fields and signals done
}

func newCall() any {
	d := &call{done: make(chan struct{}, 1)}
	d.answer = func(r fsm.Result, err error) {
		d.result, d.err = r, err
		d.done <- struct{}{}
	}
	return d
}

// errNotForCallers: only nodes themselves may submit these commands.
var errNotForCallers = fmt.Errorf("cluster: %w: a command of the cluster itself", backend.ErrInvalid)

// ofNodes tells whether only nodes themselves may submit an op.
func ofNodes(o fsm.Op) bool {
	return o == fsm.OpTakeover || o == fsm.OpRecover || o == fsm.OpLevel
}

// Do implements backend.Backend. If ctx ends first, the error wraps its cause, and ErrUnknown if
// c was sent, else ErrUnavailable. When the node has stopped, also by itself, it is ErrClosed, and ErrUnknown if c was sent in
// this call. A malformed command is answered here and not sent; its Result
// has no Index.
func (n *Node) Do(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if ofNodes(c.Op) {
		return fsm.Result{}, errNotForCallers
	}
	return n.do(ctx, c)
}

func (n *Node) do(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if err := ctx.Err(); err != nil {
		return fsm.Result{}, forward.NeverSent(context.Cause(ctx))
	}
	if n.mayBeBehind(&c) {
		if err := n.learnLevel(ctx); err != nil {
			return fsm.Result{}, err
		}
	}
	d := n.calls.Get().(*call)
	at, err := n.submit(&c, nil, d.answer)
	if err != nil {
		n.calls.Put(d)
		return fsm.Result{}, err
	}
	first, second := backend.Ends(ctx)
	select {
	case <-d.done:
		return n.finish(d)
	case <-first:
	case <-second:
	}
	sent, withdrawn := n.pending.Withdraw(at)
	if !withdrawn {
		<-d.done // the answer is being delivered
		return n.finish(d)
	}
	n.calls.Put(d)
	if sent {
		return fsm.Result{}, forward.OutcomeUnknown(context.Cause(ctx))
	}
	return fsm.Result{}, forward.NeverSent(context.Cause(ctx))
}

func (n *Node) finish(d *call) (fsm.Result, error) {
	r, err := d.result, d.err
	d.result, d.err = fsm.Result{}, nil
	n.calls.Put(d)
	return r, err
}

// Submit is Do without a waiting goroutine: answer is called exactly once, perhaps before Submit
// returns, with what Do would return. It is called by the goroutine that receives the answer, so
// it must neither block nor call the node. There is no timeout: while there is no leader, the
// command waits. c's slices must not be changed afterwards.
func (n *Node) Submit(c fsm.Command, respond func(fsm.Key, fsm.Result, error)) {
	key := c.Key()
	answer := func(r fsm.Result, err error) { respond(key, r, err) }
	if ofNodes(c.Op) {
		answer(fsm.Result{}, errNotForCallers)
		return
	}
	if !n.mayBeBehind(&c) {
		n.submitOrAnswer(&c, answer)
		return
	}
	later := c // if the goroutine used c, every call would copy it to the heap
	go func() {
		if err := n.learnLevel(n.ctx); err != nil {
			answer(fsm.Result{}, err)
			return
		}
		n.submitOrAnswer(&later, answer)
	}()
}

func (n *Node) submitOrAnswer(c *fsm.Command, answer func(fsm.Result, error)) {
	if _, err := n.submit(c, nil, answer); err != nil {
		answer(fsm.Result{}, err)
	}
}

// submit checks c, hashes its secret and sends it. If c is malformed, answer is called at once
// and the ticket is zero. If view is not nil, the answer waits until this node has applied c, and
// *view is set to the state after it.
func (n *Node) submit(c *fsm.Command, view **fsm.View, answer func(fsm.Result, error)) (forward.Ticket, error) {
	if refusal := c.Validate(n.machine.Level()); refusal.Status != 0 {
		answer(refusal, nil)
		return forward.Ticket{}, nil
	}
	if c.HasSecret() {
		c.Secret = backend.HashSecret(c.Secret)
	}
	return n.pending.Submit(c, view, answer)
}

var _ backend.Backend = (*Node)(nil)
