package session

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A pendingAcquire tracks an acquire until its final result or its withdrawal. Session.mu guards
// all fields except cmd and observer.
type pendingAcquire struct {
	cmd  api.Command
	sent time.Duration
	// within are the grants in which the acquire is nested.
	within chain
	// observer is Request.Observer.
	observer Observer
	// who and why are the request's note.
	who, why string

	isCampaign bool
	keyed      bool // carries its client's idempotency key: see AcquireFor

	state acquireState
	// These two are independent of the state.
	awaitsResponse bool // is salted, and its first response is outstanding
	abandoned      bool // has no caller, so a grant is released at once

	done   chan struct{} // closed when settled; nil until a caller waits
	grant  *Grant        // set if granted to this session
	result *api.Result   // set otherwise; a pointer because it is large

	blocker *api.Blocker // see noteBlocker

	withdrawals int           // commands in flight that withdraw it
	withdrawn   chan struct{} // closed when neither a hold nor a queue position remains
	undone      chan struct{} // the same after an unknown status: see undo
}

// An acquireState says what the client has heard of an acquire.
type acquireState uint8

const (
	acquireUnanswered acquireState = iota
	acquireQueued                  // a response says that it has joined the queue
	// In the remaining states, it has its final result.
	acquireSettledAtOnce  // from the response
	acquireSettledInQueue // after acquireQueued
	acquireOvertaken      // from an event, ahead of the response that says that it is queued
)

// isSettled reports whether a has its final result.
func (a *pendingAcquire) isSettled() bool { return a.state >= acquireSettledAtOnce }

// wasQueued reports whether a response has said that a has joined the queue.
func (a *pendingAcquire) wasQueued() bool {
	return a.state == acquireQueued || a.state == acquireSettledInQueue
}

// withdrawalDone records the response to one of the commands that withdraw a.
func (a *pendingAcquire) withdrawalDone() {
	a.withdrawals--
	if a.withdrawals == 0 {
		close(a.withdrawn)
	}
}

func newPendingAcquire(ctx context.Context, c *Client, q *Request, wait bool) *pendingAcquire {
	a, _ := c.spareAcquires.Get().(*pendingAcquire)
	if a == nil {
		a = new(pendingAcquire)
	}
	a.cmd.Op = api.OpAcquire
	a.cmd.Specs = q.Specs
	a.cmd.Owner = q.Owner
	a.who, a.why = q.Who, q.Why
	a.cmd.Wait = waitLimit(ctx, wait)
	a.cmd.MaxHold, a.cmd.MinHold = api.Duration(q.MaxHold), api.Duration(q.MinHold)
	a.observer = q.Observer
	a.cmd.HoldKey = q.HoldKey
	if q.resumes != nil {
		a.cmd.Resume, a.cmd.Stage = true, q.resumes.Stage
	}
	a.cmd.Job = c.jobClock.Stamp(q.Job)
	a.isCampaign = q.Owner != "" && isCampaign(ctx)
	a.nest(ctx, c, q.Owner != "" && !a.isCampaign)
	a.cmd.MaxWaiters, a.cmd.Need = uint32(q.MaxWaiters), uint32(q.Need)
	if q.Specs == nil {
		a.cmd.Specs = []api.LockSpec{q.Spec} // not part of a, because a backend may retain it
	}
	return a
}

// waitLimit returns how long the state machine should keep an acquire queued.
func waitLimit(ctx context.Context, wait bool) api.Duration {
	if !wait {
		return 0
	}
	if end, ok := ctx.Deadline(); ok {
		// ctx ends first, because machine time is never ahead. The limit removes the waiter if the
		// client dies before it can withdraw.
		if left := max(api.Duration(time.Until(end)), 1); left <= api.WaitMax {
			return left
		}
	}
	return api.Forever
}

// acquire runs one attempt in this session. After ErrSessionGone, retry in the next. It returns
// neither a grant nor an error if the grant was reclaimed before it arrived.
func (s *Session) acquire(ctx context.Context, q *Request, wait bool, queued *bool) (*Grant, error) {
	a := newPendingAcquire(ctx, s.client, q, wait)
	if err := s.checkNesting(a); err != nil {
		return nil, err
	}
	g, err := s.send(ctx, a)
	if queued != nil {
		s.mu.Lock()
		*queued = *queued || a.wasQueued() || a.state == acquireOvertaken
		s.unlock()
	}
	if errors.Is(err, errReclaimed) {
		return nil, nil
	}
	if err == nil && a.observer == nil {
		// a has left s.acquires, and only a withdrawal or an observer could still refer to it.
		*a = pendingAcquire{}
		s.client.spareAcquires.Put(a)
		return g, nil
	}
	if s.mayHaveLeftMinHold(a, err) {
		err = fmt.Errorf("%w: the session ended, and the lock might have been granted just before", backend.ErrUnknown)
	}
	return g, s.client.checkStalled(a.cmd.Specs, err)
}

// send sends the acquire and waits for its final result.
func (s *Session) send(ctx context.Context, a *pendingAcquire) (*Grant, error) {
	if g, err := s.submit(ctx, a, retryUnavailable); g != nil || err != nil {
		return g, err
	}
	if a.observer != nil {
		a.observer.Queued(&Waiting{session: s, acquire: a})
	}
	return s.awaitGrant(ctx, a)
}

// mayHaveLeftMinHold reports whether an acquire whose session has ended might have left a MinHold
// behind, which a retry would wait for in vain. That is impossible if the session ended within a
// TTL of the acquire, because the acquire would have renewed it.
func (s *Session) mayHaveLeftMinHold(a *pendingAcquire, err error) bool {
	return a.cmd.MinHold != 0 && errors.Is(err, backend.ErrSessionGone) && s.now()-a.sent >= s.ttl
}

// submit sends the acquire until there is a response. It returns neither a grant nor an error if
// the acquire is queued or its grant is not valid yet: see awaitGrant.
func (s *Session) submit(ctx context.Context, a *pendingAcquire, retry retryPolicy) (*Grant, error) {
	salted := a.cmd.Behalf == api.BehalfSelf && s.client.capabilities.Copies
	a.awaitsResponse = salted
	if _, err := s.issue(ctx, &a.cmd, a, Ordinary); err != nil {
		if ended := ctx.Err(); ended != nil && errors.Is(err, ended) {
			err = unsentError(ctx, err)
		}
		return nil, err
	}
	within, release := backend.Join(ctx, s.ctx)
	r, err := s.do(within, &a.cmd, retry)
	release()
	switch {
	case err == nil && salted && s.endIfCopied(r.Status):
		return nil, s.cause()
	case err == nil:
		return s.handleResponse(a, &r), nil
	case s.cause() != nil:
		return nil, s.cause()
	case a.keyed:
		return nil, s.giveUp(ctx, a, err)
	default:
		return nil, s.withdraw(ctx, a, err)
	}
}

// generatedOwner returns an owner that is unique among the session's acquires, including those
// that agents send for it.
func (s *Session) generatedOwner(c *api.Command) string {
	owner := append(make([]byte, 0, 48), admin.OwnerPrefix...)
	if c.Behalf != api.BehalfSelf {
		owner = append(strconv.AppendUint(append(owner, 'a'), uint64(c.Session), 10), '.')
	}
	return string(strconv.AppendUint(owner, uint64(c.Seq), 10))
}

// handleResponse processes the response to an acquire, and returns the grant if it is valid now.
func (s *Session) handleResponse(a *pendingAcquire, r *api.Result) *Grant {
	s.mu.Lock()
	now := s.now()
	s.credit(a.sent, now, r)
	s.stopAwaitingResponse(a)
	s.settle(a, r)
	g := a.grant
	if g != nil && (!g.state.isLive() || s.needsRenewal(g, now) || !s.deliver(g, now)) {
		g = nil
	}
	s.unlock()
	s.endIfGone(r)
	return g
}

// settle records a response or an event for the acquire, which is now queued or finished. Only the
// first final result counts. mu must be held.
func (s *Session) settle(a *pendingAcquire, r *api.Result) {
	if a.isSettled() {
		return
	}
	if r.Status == api.StatusQueued {
		a.state = acquireQueued
		s.settleSeq(a.cmd.Seq)
		return
	}
	if a.state == acquireQueued {
		a.state = acquireSettledInQueue
	} else {
		a.state = acquireSettledAtOnce
	}
	if r.Status == api.StatusOK {
		s.granted(a, r)
	} else if !r.Status.Known() || r.Status == api.StatusLevel && a.cmd.MinHold != 0 {
		s.undo(a) // a fleet's replicas can differ in the min holds that they accept
	}
	if a.grant == nil {
		final := *r
		a.result = &final
		a.noteBlocker(r)
	}
	delete(s.acquires, a.cmd.Seq)
	if !a.awaitsResponse {
		s.settleSeq(a.cmd.Seq)
	}
	if a.done != nil {
		close(a.done)
	}
}

// granted adds the grant to the session before any event about it can be handled.
func (s *Session) granted(a *pendingAcquire, r *api.Result) {
	if a.abandoned {
		a.withdrawals++
		s.releaseLater(orphanRelease{grant: r.Grant, withdraws: a})
		return
	}
	if a.cmd.Behalf != api.BehalfSelf {
		return // the grant belongs to another session
	}
	g := newGrant(s, &a.cmd, r)
	g.within = a.within
	if a.isCampaign {
		g.term = &term{checked: s.now()}
	}
	if a.cmd.Job != nil {
		tick, _ := r.Tick()
		g.run = &jobRun{name: a.cmd.Job.Name, token: r.Token, slot: tick.Slot, began: s.now()}
	}
	a.grant = g
	s.grants[g.id] = g
	switch early, lost := s.lostEarly[g.id]; {
	case lost:
		s.endGrant(g, early.cause)
	case s.over != nil:
		s.endGrant(g, s.over)
	case s.closing:
		s.endGrant(g, backend.ErrClosed)
	}
}

// awaitGrant waits until the acquire has failed or its grant is valid.
func (s *Session) awaitGrant(ctx context.Context, a *pendingAcquire) (*Grant, error) {
	asked := time.Duration(-1) // when a renewal was first requested
	lingers := s.client.running.lingers
	for {
		s.mu.Lock()
		switch {
		case s.over != nil:
			s.unlock()
			return nil, s.cause()
		case a.isSettled() && a.grant == nil:
			s.unlock()
			if a.result.Status == api.StatusAbandoned && !s.client.capabilities.Expiry {
				return nil, errReclaimed
			}
			return nil, rejection(a)
		case a.isSettled() && !a.grant.state.isLive():
			err := s.lostUndelivered(a)
			s.unlock()
			return nil, err
		}
		var wait <-chan struct{}
		if a.isSettled() {
			now := s.now()
			renewed := asked >= 0 && s.lease.LastSent() >= asked
			if (renewed || !s.needsRenewal(a.grant, now)) && s.deliver(a.grant, now) {
				s.unlock()
				return a.grant, nil
			}
			if asked < 0 {
				asked = now
			}
			if s.deadlinePassed(a.grant, now, asked) {
				s.endGrant(a.grant, fmt.Errorf("%w: its max hold expired before the response arrived", backend.ErrLost))
				s.releaseLater(orphanRelease{grant: a.grant.id})
				s.unlock()
				return nil, a.grant.cause
			}
			if s.credited == nil {
				s.credited = make(chan struct{})
			}
			wait = s.credited
			s.renewals.wanted = true
		} else {
			if a.done == nil {
				a.done = make(chan struct{})
			}
			wait = a.done
		}
		s.unlock()
		if asked >= 0 {
			s.wakeRenewals()
		}
		select {
		case <-wait:
		case <-s.ctx.Done():
		case <-lingers:
			if a.cmd.Converts == 0 && !s.client.running.encloses(ctx) {
				_ = s.withdraw(ctx, a, backend.ErrClosed) // at worst, it ends with the session
				return nil, backend.ErrClosed
			}
			lingers = nil
		case <-ctx.Done():
			return nil, s.withdraw(ctx, a, backend.ErrUnknown)
		}
	}
}

// errReclaimed ends a wait after api.OpReclaim. Only an upgrade returns it: an acquire queues
// again.
var errReclaimed = fmt.Errorf("%w: this process did not collect the grant within its TTL", backend.ErrNotAcquired)

// rejection returns the error of an acquire that ended without a grant.
func rejection(a *pendingAcquire) error {
	if a.cmd.Resume && a.result.Status == api.StatusNotHeld {
		return backend.ErrHoldEnded
	}
	err := a.blockedOr(backend.Refusal(a.cmd.Specs, *a.result))
	if a.result.Status == api.StatusTimeout {
		return fmt.Errorf("%w: %w", err, context.DeadlineExceeded)
	}
	if err == nil {
		err = backend.ErrUnknown // not a final status of an acquire
	}
	return err
}
