package session

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
)

// A Request holds the arguments of an acquire. The engine does not modify it.
type Request struct {
	Spec       api.LockSpec   // the lock, if Specs is nil
	Specs      []api.LockSpec // several locks
	Need       int            // how many of Specs suffice; 0 means all
	Owner      string
	Who, Why   string // the note, which becomes part of a generated owner
	MaxHold    time.Duration
	MinHold    time.Duration
	MaxWaiters int // 0 means no limit
	HoldKey    string
	// Wait, if not nil, limits the acquire as a timeout of its context would. 0 makes it a try.
	Wait *time.Duration
	// Invalid, if set, is the error for arguments that the other fields cannot represent.
	Invalid error
	// ReentersLost lets the owner re-enter its retained grant, for a caller that cannot fail, and
	// has another way to report the loss.
	ReentersLost bool
	// Job, if not nil, makes each grant a run.
	Job *api.JobReport
	// Observer is set for an acquire that runs in the background. When such an acquire is canceled,
	// it waits until the withdrawal is confirmed, however long that takes.
	Observer Observer
	// OnReport, if set, is called after Config.OnReport.
	OnReport Hook

	resumes *ticket.Ticket // see Client.Resume
}

// An Observer is notified each time that an acquire joins a queue: once per session.
type Observer interface{ Queued(*Waiting) }

// Acquire acquires what q asks for, opening sessions as needed.
func (c *Client) Acquire(ctx context.Context, q *Request, wait bool) (*Grant, error) {
	if c.config.OnReport != nil || q.OnReport != nil {
		return c.acquireAndReport(ctx, q, wait, c.config.OnReport.And(q.OnReport))
	}
	return c.acquire(ctx, q, wait, nil)
}

// acquire sets *queued, unless that is nil, if the request joins a queue.
func (c *Client) acquire(ctx context.Context, q *Request, wait bool, queued *bool) (*Grant, error) {
	if !c.running.admits(ctx) {
		return nil, backend.ErrClosed
	}
	within := c.chainOf(ctx)
	g, err := c.acquireWithin(ctx, q, within, wait, queued)
	if err == nil {
		return g, nil
	}
	return nil, c.explainInherited(within, err)
}

// acquireWithin is acquire for an open client. It fails once a grant of the chain is lost.
func (c *Client) acquireWithin(
	ctx context.Context, q *Request, within chain, wait bool, queued *bool,
) (g *Grant, err error) {
	//fault:acquire-ignores-outer-loss within.open() -> within[:0]
	enclosing := within.open()
	if err := enclosing.loss(); err != nil {
		return nil, err
	}
	if err := c.Validate(q); err != nil {
		return nil, err
	}
	switch {
	case q.Wait == nil:
	case *q.Wait == 0:
		wait = false
	default:
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, *q.Wait)
		defer stop()
	}
	ctx, cancel := enclosing.untilLoss(ctx)
	defer cancel(nil)
	if !wait && c.dialer != nil {
		g, err = c.try(ctx, q, queued)
	} else {
		g, err = c.acquireInSessions(ctx, q, wait, queued)
	}
	if err == nil {
		//fault:grant-delivered-after-outer-loss skip
		err = g.checkDelivery(q, enclosing)
	}
	if err != nil {
		return nil, enclosing.explain(ctx, err)
	}
	return g, nil
}

// checkDelivery discards a new grant, and returns why, if a grant that it is nested in or has
// re-entered was lost while the acquire was in flight.
func (g *Grant) checkDelivery(q *Request, enclosing chain) error {
	err := enclosing.loss()
	if err == nil && q.Owner != "" && g.term == nil && g.session.hasRetained.Load() {
		_, err = g.session.lostEntry(q, false)
	}
	switch {
	case err == nil:
	case q.Observer != nil:
		g.Discard()
	default:
		brief, cancel := context.WithTimeout(context.Background(), withdrawTimeout)
		defer cancel()
		g.discard(brief)
	}
	return err
}

// acquireInSessions sends a valid request in one session after another, until it has an outcome.
func (c *Client) acquireInSessions(ctx context.Context, q *Request, wait bool, queued *bool) (*Grant, error) {
	var membership context.Context // of a tick
	var began time.Time            // likewise
	if q.Job != nil && q.Job.Tick != nil {
		membership, began = c.membership(), time.Now()
	}
	if err := c.awaitReleases(ctx, func(w *api.LockSpec) bool { return q.isAffectedBy(w, wait) }); err != nil {
		return nil, err
	}
	for {
		if err := ctx.Err(); err != nil {
			return nil, err // nothing was sent, or the caller has given up
		}
		s, err := c.Session(ctx)
		if err == nil && q.Owner != "" {
			//fault:owner-reenters-lost-grant skip
			err = s.checkReentry(ctx, q)
		}
		if err == nil {
			var g *Grant
			if membership != nil {
				g, err = s.tick(ctx, q, wait, queued)
				if membership.Err() != nil {
					err = jobclient.AfterJoin(err)
				}
				c.warnOfLaterSlot(q.Job, began, g, err)
			} else {
				g, err = s.acquire(ctx, q, wait, queued)
			}
			if g != nil && g.run == nil && !c.running.admits(ctx) { // the session is about to close
				c.Go(g.Discard)
				return nil, backend.ErrClosed
			}
			if g != nil {
				return g, nil
			}
		}
		// If the session has ended, the caller has lost only its position in the queue: retry.
		if err != nil && !errors.Is(err, backend.ErrSessionGone) {
			return nil, err
		}
	}
}

// QuoteNames formats the first few names for an error message.
func QuoteNames(specs []api.LockSpec) string {
	const shown = 3
	var names []string
	for i := range specs[:min(len(specs), shown)] {
		names = append(names, usertext.Quote(specs[i].Name))
	}
	if more := len(specs) - shown; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

const (
	// refusalInterval is how often a try without a response looks at the connections.
	refusalInterval = time.Second
	// refusalsMax is how many times in a row it must find all refused. A node restarts sooner.
	refusalsMax = 3
)

var errRefused = errors.New("every node refuses connections")

// A dialer is a backend that connects to nodes.
type dialer interface {
	backend.Diagnoser
	Reach(context.Context) error
}

// A refusal is a dialer's diagnosis.
type refusal interface {
	error
	Refused() bool
}

// try is acquireInSessions for a caller that would rather go on without the lock. It outlasts
// an election, but not a cluster in which no node runs.
func (c *Client) try(ctx context.Context, q *Request, queued *bool) (*Grant, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	overdue := time.AfterFunc(refusalInterval, func() {
		if c.awaitRefusals(ctx) {
			cancel(errRefused)
		}
	})
	defer overdue.Stop()
	g, err := c.acquireInSessions(ctx, q, false, queued)
	switch {
	case !errors.Is(err, context.Canceled) || !errors.Is(context.Cause(ctx), errRefused):
		return g, err
	case errors.Is(err, backend.ErrUnknown):
		return nil, fmt.Errorf("%w: %w", backend.ErrUnknown, errRefused)
	}
	return nil, fmt.Errorf("%w: %w", backend.ErrUnavailable, errRefused)
}

// awaitRefusals returns true once all nodes have kept refusing connections, or false if ctx ends.
func (c *Client) awaitRefusals(ctx context.Context) bool {
	for refusals := 0; ; {
		refusals++
		if why, is := errors.AsType[refusal](c.dialer.Diagnose()); !is || !why.Refused() {
			refusals = 0
		}
		if refusals == refusalsMax {
			return true
		}
		if !wait.For(ctx, nil, refusalInterval) {
			return false
		}
	}
}

// A Waiting is a queued acquire, as an Observer sees it.
type Waiting struct {
	session *Session
	acquire *pendingAcquire
}

// Position returns the acquire's position in the queue, or 0 if it no longer waits. It fails if ctx
// or the session ends before the response, or if the policy denies the acquire.
//
// It sends the same acquire again. The state machine does not execute the duplicate, but responds
// with the current position.
func (w *Waiting) Position(ctx context.Context) (int, error) {
	s, a := w.session, w.acquire
	// The duplicate counts as a command in flight, so it takes a slot, whose number goes unused.
	var slot api.Command
	if _, err := s.issue(ctx, &slot, nil, Ordinary); err != nil {
		return 0, err
	}
	defer s.settleCommand(&slot)
	within, release := backend.Join(ctx, s.ctx)
	defer release()
	// The response does not extend the lease: it might belong to an earlier attempt.
	r, err := s.do(within, &a.cmd, retryAlways)
	s.endIfGone(&r)
	switch {
	case err != nil:
		return 0, err
	case EndsSession(r.Status):
		return 0, backend.ErrorOf(r)
	case r.Status != api.StatusQueued:
		return 0, nil
	}
	return int(r.QueuePosition()), nil
}
