package session

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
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

	resumes bool // HoldKey is a ticket's: see Client.Resume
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
