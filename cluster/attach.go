package cluster

import (
	"context"
	"sync"

	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/mailbox"
)

// Attach implements backend.Backend.
func (n internalNode) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	events, ended := mailbox.New(new(sync.WaitGroup)), false // its goroutine ends with ctx at the latest
	c := attachCommand(a, n.incarnation.attachNonce())
	sub, err := n.subs.Add(&a, c.Key(), machine.Listener{
		OnEvent: func(o *api.Outcome) bool {
			ended = o.Kind == api.OutcomeEnded
			return events.Add(o)
		},
		OnReport: n.reattach(a, c.Nonce),
		OnEnd: func() {
			if !ended { // otherwise the reader must still get that event
				events.Close()
			}
		},
	})
	if err != nil {
		return nil, err
	}
	r, err := n.Do(ctx, c)
	if err := n.attached(sub, r, err); err != nil {
		events.Close()
		return nil, err
	}
	context.AfterFunc(ctx, func() {
		n.subs.Remove(sub)
		events.Close()
	})
	return events.Events(), nil
}

// Subscribe is like Attach, but needs no goroutine or channel, for callers that serve many
// sessions. respond is called once, as in Submit, with the error that Attach would return.
//
// onEvent receives events one at a time, starting around the call to respond (possibly just before
// it), until cancel is called, the session ends or the node stops. It must not block or call the
// node. It returns false if it has no room for the event, which is then redelivered with the next
// renewal. It must accept the event that ends the session.
//
// cancel means that the client's connection has ended. Unless the session has another one, its
// waiters are then not granted until its next command.
func (n internalNode) Subscribe(
	a backend.Attachment, onEvent func(*api.Outcome) bool, respond func(error),
) (cancel func()) {
	c := attachCommand(a, n.incarnation.attachNonce())
	sub, err := n.subs.Add(&a, c.Key(), machine.Listener{OnEvent: onEvent, OnReport: n.reattach(a, c.Nonce)})
	if err != nil {
		respond(err)
		return func() {}
	}
	responded := func(_ api.Key, r api.Result, err error) { respond(n.attached(sub, r, err)) }
	//fault:attach-outlives-its-connection a.Caller -> nil
	if _, err := n.submit(a.Caller, &c, nil, responded); err != nil {
		responded(c.Key(), api.Result{}, err)
	}
	session := a.Session
	attach := c.Nonce.Lo
	identity := a.Identity
	return func() {
		if n.subs.Remove(sub) {
			go n.reportDisconnect(session, attach, identity) // cancel can run in a response's callback
		}
	}
}

// reattach returns a function that repeats an attach, to undo a wrong report. The leader can take
// this node for dead. Or a client attaches at node A, gives up during an election, and attaches
// here: if A's attach is applied last, A's report counts although the client is connected.
//
// The function lives as long as the session, so it does not keep the much larger command.
func (n *Node) reattach(a backend.Attachment, nonce api.Nonce) func() {
	return func() { go internalNode{n}.Submit(attachCommand(a, nonce), func(api.Key, api.Result, error) {}) }
}

// reportDisconnect sends an OpDisconnect, at the expense of the client's identity. There is at most
// one per successful attach. It is sent even if the session has no waits here, since this node
// might lag. If it is lost, the session just expires.
func (n *Node) reportDisconnect(id api.SessionID, attach uint64, identity string) {
	c := api.Command{Op: api.OpDisconnect, Nonce: backend.NewNonce(), For: id, Proof: attach, Identity: identity}
	n.submitOrFail(&c, func(api.Key, api.Result, error) {})
}

// attached removes sub if its attach command failed.
func (n *Node) attached(sub *machine.Subscription, r api.Result, err error) error {
	if err == nil {
		err = backend.ErrorOf(r)
	}
	if err != nil {
		n.subs.Remove(sub)
	}
	return err
}

func attachCommand(a backend.Attachment, nonce api.Nonce) api.Command {
	return api.Command{
		Op: api.OpAttach, Nonce: nonce, Session: a.Session,
		Seq: a.Renewal, Seen: a.Seen, Observed: a.Observed, Secret: a.Secret, Identity: a.Identity,
	}
}
