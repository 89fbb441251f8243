package cluster

import (
	"context"

	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// eventsBuffered is how many events an Attach channel buffers for a slow reader.
const eventsBuffered = 64

// Attach implements backend.Backend.
func (n *Node) Attach(ctx context.Context, a backend.Attachment) (<-chan fsm.Outcome, error) {
	events := make(chan fsm.Outcome, eventsBuffered+1) // one slot is reserved for the session's end
	c := attachCommand(&a)
	sub, err := n.subs.Add(&a, c.Key(), machine.Listener{
		OnEvent: func(o *fsm.Outcome) bool {
			if len(events) >= eventsBuffered && o.Kind != fsm.OutcomeEnded {
				return false
			}
			events <- *o
			return true
		},
		OnEnd: func() { close(events) },
	})
	if err != nil {
		return nil, err
	}
	r, err := n.Do(ctx, c)
	if err := n.attached(sub, r, err); err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { n.subs.Remove(sub) })
	return events, nil
}

// Subscribe is like Attach, but needs no goroutine or channel, for callers that serve many
// sessions. respond is called once, as in Submit, with the error that Attach would return.
//
// onEvent receives events one at a time, starting around the call to respond (possibly just before
// it), until cancel is called, the session ends or the node stops. It must not block or call the
// node. It returns false if it has no room for the event, which is then redelivered with the next
// renewal. It must accept the event that ends the session.
func (n *Node) Subscribe(a backend.Attachment, onEvent func(*fsm.Outcome) bool, respond func(error)) (cancel func()) {
	c := attachCommand(&a)
	sub, err := n.subs.Add(&a, c.Key(), machine.Listener{OnEvent: onEvent})
	if err != nil {
		respond(err)
		return func() {}
	}
	n.Submit(c, func(_ fsm.Key, r fsm.Result, err error) { respond(n.attached(sub, r, err)) })
	return func() { n.subs.Remove(sub) }
}

// attached removes sub if its attach command failed.
func (n *Node) attached(sub *machine.Subscription, r fsm.Result, err error) error {
	if err == nil {
		err = backend.ErrorOf(r)
	}
	if err != nil {
		n.subs.Remove(sub)
	}
	return err
}

func attachCommand(a *backend.Attachment) fsm.Command {
	return fsm.Command{
		Op: fsm.OpAttach, Nonce: backend.NewNonce(), Session: a.Session, Incarnation: a.Incarnation,
		Seq: a.Renewal, Seen: a.Seen, Secret: a.Secret, Identity: a.Identity,
	}
}
