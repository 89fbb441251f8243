package cluster

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
)

// errInternalCommand rejects commands that only nodes may submit.
var errInternalCommand = fmt.Errorf("cluster: %w: command is internal to the cluster", backend.ErrInvalid)

// isInternal reports whether only nodes may submit o.
func isInternal(o api.Op) bool {
	return o == api.OpTakeover || o == api.OpRecover || o == api.OpSupersede || o == api.OpLevel ||
		o == api.OpDisconnect || o == api.OpWindDown || o == api.OpReclaim
}

// Do implements backend.Backend. It resends c to each new leader until there is a response. If ctx
// ends first, the error wraps its cause, and ErrUnknown if c was sent or ErrUnavailable if not. If
// the node has stopped or failed, the error is ErrClosed, along with ErrUnknown if this call sent
// c. A malformed command is rejected locally, with a Result that has no Index.
func (n internalNode) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if isInternal(c.Op) {
		return api.Result{}, errInternalCommand
	}
	return n.do(ctx, c)
}

func (n *Node) do(ctx context.Context, c api.Command) (api.Result, error) {
	if err := ctx.Err(); err != nil {
		return api.Result{}, forward.NeverSent(context.Cause(ctx))
	}
	if n.needsLatestState(&c) {
		if err := n.learnState(ctx); err != nil {
			return api.Result{}, err
		}
	}
	var client caller.Caller
	if isSessionless(&c) {
		client = caller.Of(ctx)
	}
	submit := func(respond pending.Func) (pending.Ticket, error) { return n.submit(client, &c, nil, respond) }
	return n.waiters.Do(ctx, submit, func(ticket pending.Ticket) error {
		switch sent, withdrawn := n.pending.Withdraw(ticket); {
		case !withdrawn:
			return nil
		case sent:
			return forward.OutcomeUnknown(context.Cause(ctx))
		}
		return forward.NeverSent(context.Cause(ctx))
	})
}

// needsLatestState reports whether this node must not judge c by a state that might be behind.
func (n *Node) needsLatestState(c *api.Command) bool {
	return n.mayBeBehind(c) || n.durability.needsState(c)
}

// commit runs one of this node's own commands, and returns its rejection as an error.
func (n *Node) commit(ctx context.Context, c api.Command) error {
	c.Nonce = backend.NewNonce()
	r, err := n.do(ctx, c)
	if err != nil {
		return err
	}
	return backend.ErrorOf(r)
}

// isSessionless reports whether c is for a client that does not number its requests. A node that
// has not learned the machine time yet sets no Expires.
func isSessionless(c *api.Command) bool {
	return c.Expires != 0 || c.Behalf != api.BehalfSelf || c.Op == api.OpWrite || c.Op == api.OpKeyspace
}

// Submit is Do without a blocked goroutine. It calls respond exactly once, possibly before it
// returns, with c's key and what Do would return. respond runs on the goroutine that receives the
// response, so it must not block or call the node. There is no timeout: the command waits while
// there is no leader. c's slices must not be modified afterwards.
func (n internalNode) Submit(c api.Command, respond func(api.Key, api.Result, error)) {
	if isInternal(c.Op) {
		respond(c.Key(), api.Result{}, errInternalCommand)
		return
	}
	if !n.needsLatestState(&c) {
		n.submitOrFail(&c, respond)
		return
	}
	later := c // if the goroutine captured c, every call would move it to the heap
	go func() {
		if err := n.learnState(n.ctx); err != nil {
			respond(later.Key(), api.Result{}, err)
			return
		}
		n.submitOrFail(&later, respond)
	}()
}

func (n *Node) submitOrFail(c *api.Command, respond pending.Func) {
	if _, err := n.submit(nil, c, nil, respond); err != nil {
		respond(c.Key(), api.Result{}, err)
	}
}

// submit validates c, hashes its secret and sends it. If c is malformed or would not be kept,
// respond is called immediately and the ticket is zero. If view is not nil, the response waits
// until this node has applied c, and *view is set to the resulting state.
func (n *Node) submit(
	client caller.Caller, c *api.Command, view **fsm.View, respond pending.Func,
) (pending.Ticket, error) {
	if refusal := c.Validate(n.machine.Level()); refusal.Status != 0 {
		respond(c.Key(), refusal, nil)
		return pending.Ticket{}, nil
	}
	if refusal := n.durability.checkCommand(c); refusal.Status != 0 {
		respond(c.Key(), refusal, nil)
		return pending.Ticket{}, nil
	}
	backend.Admit(c, schedule.Evaluate, n.wallTime)
	return n.pending.Submit(client, c, view, n.durability.closeLostSlot(c, respond))
}

var _ backend.Backend = internalNode{}
