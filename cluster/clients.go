package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/agent"
)

var _ admin.ClientOperator = (*Node)(nil)

const (
	// clientVisits is how many sessions one query checks: a few milliseconds.
	clientVisits = 1 << 16
	// endsAtOnce is how many holds end at the same time, in a few entries of the log.
	endsAtOnce = 256
)

// looseNamesMax is how many names Clients returns that an identity holds without a session.
const looseNamesMax = 100

// clientsMax is how many sessions, and how many identities, Clients returns unless the query has another limit.
const clientsMax = 1000

// Clients implements admin.ClientOperator.
func (n *Node) Clients(ctx context.Context, q admin.ClientQuery) (all admin.Clients, err error) {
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
			return len(all.HoldNames) < looseNamesMax
		})
	}
	return all, nil
}

// asOperator calls do with an agent, whose session counts for no client's quota.
func (n *Node) asOperator(ctx context.Context, do func(*agent.Agent) error) error {
	delegate, err := agent.New(n, agent.Options{Label: "operator", Logger: n.cfg.Logger})
	if err != nil {
		return err
	}
	err = do(delegate)
	_ = delegate.Close(ctx) // if that fails, its session expires
	return err
}

// EndSession implements admin.ClientOperator.
func (n *Node) EndSession(ctx context.Context, id fsm.SessionID) (ended bool, err error) {
	err = n.asOperator(ctx, func(a *agent.Agent) error {
		r, err := a.EndSession(ctx, id)
		if ended = r.Status == fsm.StatusOK; ended || r.Status == fsm.StatusNotHeld {
			return err
		}
		return errors.Join(err, backend.ErrorOf(r))
	})
	return ended, err
}

// EndIdentity implements admin.ClientOperator. Each hold is named by its token, so that no later one ends.
func (n *Node) EndIdentity(ctx context.Context, identity string) (int, error) {
	if identity == "" { // that of nodes and operators
		return 0, fmt.Errorf("%w: the identity is missing", backend.ErrRefused)
	}
	view, err := n.readState(ctx, false)
	if err != nil {
		return 0, err
	}
	all := ending{slots: make(chan struct{}, endsAtOnce)}
	err = n.asOperator(ctx, func(a *agent.Agent) error {
		view.SessionlessWaits(identity, func(w fsm.SessionlessWait) bool { // first, or they would get what ends next
			return all.end(func() (fsm.Status, error) {
				r, err := a.EndWait(ctx, w)
				return r.Status, err
			})
		})
		all.running.Wait()
		view.Sessions(0, math.MaxInt, func(one fsm.SessionSummary) {
			if one.Identity == identity && ctx.Err() == nil {
				all.end(func() (fsm.Status, error) {
					r, err := a.EndSession(ctx, one.ID)
					return r.Status, err
				})
			}
		})
		all.running.Wait()
		if view, err = n.readState(ctx, false); err != nil { // its waits may have got a lock meanwhile
			return errors.Join(all.failed, err)
		}
		view.SessionlessHolds(identity, func(h fsm.SessionlessHold) bool {
			return all.end(func() (fsm.Status, error) {
				r, err := a.Force(ctx, h.Name, fsm.ReservedSession, h.Token, 0)
				return r.Status, err
			})
		})
		all.running.Wait()
		for _, r := range view.Keyspace().RemovalsFor(identity) { // not before: the holds above have keys of their own
			if !all.end(func() (fsm.Status, error) {
				a, err := a.Keyspace(ctx, "", &r, 0)
				if err != nil || a.Code != keyspace.OK || r.Kind == keyspace.Transact && !a.Succeeded {
					return 0, err // it has ended or changed meanwhile
				}
				return fsm.StatusOK, nil
			}) {
				break
			}
		}
		all.running.Wait()
		return all.failed
	})
	return all.ended, err
}

// An ending ends many things side by side.
type ending struct {
	running sync.WaitGroup
	slots   chan struct{}

	mu     sync.Mutex // guards the fields below
	ended  int
	failed error
}

// end begins to end one thing, and returns false if there is no use in going on.
func (e *ending) end(do func() (fsm.Status, error)) bool {
	e.slots <- struct{}{}
	e.running.Go(func() {
		defer func() { <-e.slots }()
		status, err := do()
		e.mu.Lock()
		defer e.mu.Unlock()
		if err == nil && status == fsm.StatusOK {
			e.ended++
		}
		e.failed = errors.Join(e.failed, err)
	})
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.failed == nil
}
