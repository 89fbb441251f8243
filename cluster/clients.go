package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

var _ admin.ClientOperator = internalNode{}

const (
	// clientVisits is how many sessions one query scans, which takes a few milliseconds.
	clientVisits = 1 << 16
	// terminationsMax is how many holds are terminated concurrently. They fit in a few log entries.
	terminationsMax = 256
)

// holdNamesMax is how many of an identity's sessionless holds Clients lists.
const holdNamesMax = 100

// clientsMax is the default limit on the sessions, and on the identities, that Clients returns.
const clientsMax = 1000

// Clients implements admin.ClientOperator.
func (n internalNode) Clients(ctx context.Context, q admin.ClientQuery) (all admin.Clients, err error) {
	view, err := n.readState(ctx, false)
	if err != nil {
		return all, err
	}
	limit := cmp.Or(max(q.Limit, 0), clientsMax)
	all.Sessions, all.More = view.Clients(q.ClientFilter, q.After, limit, clientVisits)
	all.Identities = view.Identities(q.AfterIdentity, limit)
	if q.Identity != "" && q.Label == "" {
		view.SessionlessHolds(q.Identity, func(h fsm.SessionlessHold) bool {
			all.HoldNames = append(all.HoldNames, h.Name)
			return len(all.HoldNames) < holdNamesMax
		})
	}
	return all, nil
}

// asOperator calls do with an agent whose session counts against no client's quota.
func (n *Node) asOperator(ctx context.Context, do func(*agent.Agent) error) error {
	delegate, err := agent.New(n.internal(), agent.Options{Label: "operator", Logger: n.cfg.Logger})
	if err != nil {
		return err
	}
	err = do(delegate)
	_ = delegate.Close(ctx) // on failure the session expires
	return err
}

// EndSession implements admin.ClientOperator.
func (n internalNode) EndSession(ctx context.Context, id api.SessionID) (ended bool, err error) {
	err = n.asOperator(ctx, func(a *agent.Agent) error {
		r, err := a.EndSession(ctx, id)
		ended = r.Status == api.StatusOK
		if ended || r.Status == api.StatusNotHeld {
			return err
		}
		return errors.Join(err, backend.ErrorOf(r))
	})
	return ended, err
}

// EndIdentity implements admin.ClientOperator. It identifies each hold by token, so that later
// holds are unaffected.
func (n internalNode) EndIdentity(ctx context.Context, identity string) (int, error) {
	if identity == "" { // the identity of nodes and operators
		return 0, fmt.Errorf("%w: the identity is missing", backend.ErrRefused)
	}
	view, err := n.readState(ctx, false)
	if err != nil {
		return 0, err
	}
	all := terminator{slots: make(chan struct{}, terminationsMax)}
	err = n.asOperator(ctx, func(a *agent.Agent) error {
		view.SessionlessWaits(identity, func(w fsm.SessionlessWait) bool { // first, or they would inherit the locks
			return all.end(func() (api.Status, error) {
				r, err := a.EndWait(ctx, w)
				return r.Status, err
			})
		})
		all.running.Wait()
		view.Sessions(0, math.MaxInt, func(one api.SessionSummary) {
			if one.Identity == identity && ctx.Err() == nil {
				all.end(func() (api.Status, error) {
					r, err := a.EndSession(ctx, one.ID)
					return r.Status, err
				})
			}
		})
		all.running.Wait()
		if view, err = n.readState(ctx, false); err != nil { // a waiter may have been granted meanwhile
			return errors.Join(all.failed, err)
		}
		view.SessionlessHolds(identity, func(h fsm.SessionlessHold) bool {
			return all.end(func() (api.Status, error) {
				r, err := a.Force(ctx, h.Name, api.ReservedSession, h.Token, 0)
				return r.Status, err
			})
		})
		all.running.Wait()
		for _, r := range view.Keyspace().RemovalsFor(identity) { // last: the holds above have their own keys
			if !all.end(func() (api.Status, error) {
				a, err := a.Keyspace(ctx, "", &r, 0)
				if err != nil || a.Code != keyspace.OK || r.Kind == keyspace.Transact && !a.Succeeded {
					return 0, err // deleted or modified concurrently
				}
				return api.StatusOK, nil
			}) {
				break
			}
		}
		all.running.Wait()
		return all.failed
	})
	return all.ended, err
}

// A terminator ends sessions, waits and holds concurrently.
type terminator struct {
	running sync.WaitGroup
	slots   chan struct{}

	mu     sync.Mutex // guards the fields below
	ended  int
	failed error
}

// end runs do in the background. It returns false once any call has failed.
func (e *terminator) end(do func() (api.Status, error)) bool {
	e.slots <- struct{}{}
	e.running.Go(func() {
		defer func() { <-e.slots }()
		status, err := do()
		e.mu.Lock()
		defer e.mu.Unlock()
		if err == nil && status == api.StatusOK {
			e.ended++
		}
		e.failed = errors.Join(e.failed, err)
	})
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.failed == nil
}
