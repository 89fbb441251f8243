package scenarios

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A client performs a scenario's steps in its own session. Its operations are recorded, but
// duplicates of earlier commands are not: they must have no effect.
type client struct {
	s       *scenario
	number  int
	id      api.SessionID
	secret  api.Secret
	ttl     time.Duration
	seq     api.Seq
	renewal api.Seq       // sequence number of the last renewal
	sent    []api.Command // all commands, for resendAll
}

// newClient opens a session.
func (s *scenario) newClient(at *node, ttl time.Duration) *client {
	s.t.Helper()
	s.clients++
	a := &client{s: s, number: s.clients, ttl: ttl}
	_, _ = rand.Read(a.secret[:])
	c := api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: a.secret, TTL: api.Duration(ttl),
		Label: fmt.Sprint("client ", a.number),
	}
	op := s.record.Call(history.Op{Client: a.number, Node: at.cfg.ID, Kind: history.Open, TTL: int64(ttl)})
	r := a.send(at, c)
	a.id = r.Session
	op.Session = uint64(a.id)
	a.returned(op, r)
	return a
}

// send retries a command until it gets a response.
func (a *client) send(at *node, c api.Command) api.Result {
	a.s.t.Helper()
	a.sent = append(a.sent, c)
	return a.s.send(at, c)
}

// send retries a command until it gets a response, without keeping it for resendAll.
func (s *scenario) send(at *node, c api.Command) api.Result {
	s.t.Helper()
	for {
		r, err := at.Serving().Do(s.ctx, c)
		if err == nil {
			return r
		}
		if s.ctx.Err() != nil {
			s.t.Fatalf("node %s: %v", at.cfg.ID, err)
		}
	}
}

func (a *client) call(at *node, o history.Op) *history.Op {
	o.Client, o.Node, o.Session = a.number, at.cfg.ID, uint64(a.id)
	return a.s.record.Call(o)
}

func (a *client) returned(o *history.Op, r api.Result) {
	a.s.t.Helper()
	o.At = workload.Position(r)
	status, code := workload.Outcome(r.Status)
	if !slices.Contains([]string{"", history.Busy, history.Timeout, history.NotHeld, history.NoSession, history.Abandoned},
		code) {
		a.s.t.Fatalf("%s: got %+v; want an outcome that the history knows", o.Kind, r)
	}
	a.s.record.Return(o, status, code)
}

func (a *client) numbered(c api.Command) api.Command {
	a.seq++
	c.Session, c.Seq, c.Mark = a.id, a.seq, a.seq
	return c
}

func (a *client) acquireCommand(name string, wait api.Duration) api.Command {
	return a.numbered(api.Command{
		Op: api.OpAcquire, Wait: wait, Owner: "o", Specs: []api.LockSpec{backend.Exclusive(name)},
	})
}

func acquireOp(name string, wait api.Duration) history.Op {
	return history.Op{
		Kind: history.Acquire, Owner: "o", Wait: int64(wait),
		Wants: []history.LockSpec{{Name: name, Mode: history.Exclusive}},
	}
}

// try acquires without waiting.
func (a *client) try(at *node, name string) api.Result {
	a.s.t.Helper()
	op := a.call(at, acquireOp(name, 0))
	return a.granted(op, a.send(at, a.acquireCommand(name, 0)))
}

func (a *client) granted(op *history.Op, r api.Result) api.Result {
	a.s.t.Helper()
	if r.Status == api.StatusOK {
		workload.SetGrant(op, r)
	}
	a.returned(op, r)
	return r
}

// A queuedAcquire is a waiting acquire.
type queuedAcquire struct {
	a   *client
	op  *history.Op
	seq api.Seq
}

// wait queues for a lock that another client holds.
func (a *client) wait(at *node, name string) *queuedAcquire {
	a.s.t.Helper()
	w := &queuedAcquire{a: a, op: a.call(at, acquireOp(name, api.Forever))}
	c := a.acquireCommand(name, api.Forever)
	w.seq = c.Seq
	r := a.send(at, c)
	if r.Status != api.StatusQueued {
		a.s.t.Fatalf("%q: %+v; the name is not held", name, r)
	}
	w.op.Queued = workload.Position(r)
	return w
}

// awaitGrant attaches at a node and waits until the acquire is granted.
func (w *queuedAcquire) awaitGrant(at *node) api.Result {
	w.a.s.t.Helper()
	ctx, cancel := context.WithCancel(w.a.s.ctx)
	defer cancel()
	w.a.renewal++
	events, err := at.Serving().Attach(ctx, backend.Attachment{
		Session: w.a.id, Renewal: w.a.renewal, Secret: w.a.secret,
	})
	require.NoError(w.a.s.t, err)
	for o := range events {
		if o.Kind == api.OutcomeGranted && o.Key.Seq == w.seq {
			return w.a.granted(w.op, o.Result)
		}
	}
	w.a.s.t.Fatal("the session ended, or the test's time is up")
	return api.Result{}
}

// abandon withdraws the acquire, and records that as the acquire's outcome.
func (w *queuedAcquire) abandon(at *node) {
	w.a.s.t.Helper()
	c := w.a.numbered(api.Command{Op: api.OpAbandon, Target: w.seq})
	c.Mark = w.seq
	r := w.a.send(at, c)
	if r.Status != api.StatusOK {
		w.a.s.t.Fatalf("got %+v; want StatusOK", r)
	}
	r.Status, w.op.Queued = api.StatusAbandoned, nil
	w.a.returned(w.op, r)
}

func (a *client) release(at *node, name string, g api.GrantID) api.Result {
	a.s.t.Helper()
	op := a.call(at, history.Op{
		Kind: history.Release, Grant: uint64(g), Wants: []history.LockSpec{{Name: name, Mode: history.Exclusive}},
	})
	r := a.send(at, a.numbered(api.Command{Op: api.OpRelease, Grant: g}))
	a.returned(op, r)
	return r
}

func (a *client) renew(at *node) api.Result {
	a.s.t.Helper()
	a.renewal++
	op := a.call(at, history.Op{Kind: history.Renew})
	r := a.send(at, api.Command{Op: api.OpRenew, Session: a.id, Seq: a.renewal})
	a.returned(op, r)
	return r
}

func (a *client) closeSession(at *node) {
	a.s.t.Helper()
	op := a.call(at, history.Op{Kind: history.Close})
	a.returned(op, a.send(at, a.numbered(api.Command{Op: api.OpClose})))
}

// inspect records the holders of a lock.
func (a *client) inspect(at *node, name string) api.LockView {
	a.s.t.Helper()
	op := a.call(at, history.Op{Kind: history.Inspect, Name: name})
	v, err := at.Serving().Inspect(a.s.ctx, backend.Query{Name: name})
	require.NoError(a.s.t, err)
	op.Holders = workload.Holders(v.Locks[0].Holders)
	op.At = &history.Position{Index: uint64(v.Index)}
	a.s.record.Return(op, history.OK, "")
	return v.Locks[0]
}
