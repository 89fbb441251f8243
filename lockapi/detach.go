package lockapi

import (
	"context"
	"time"

	tickets "github.com/lockd-io/lockd/lockapi/plumbing/ticket"
)

// HandOff hands the grant's locks on to a queue's worker. It detaches the grant, and calls enqueue
// with ctx and the ticket, which the worker passes to Client.Resume. The locks are never free in
// between. For maxHold, and for the errors before enqueue is called, see Detach.
//
// If enqueue fails or panics, HandOff discards the ticket, which frees the locks, and returns
// enqueue's error unchanged. It waits for that for at most a TTL, and the client then keeps trying.
//
// A resumed grant passes to the job's next stage, which needs feature level 3. Its own ticket stays
// valid until that stage has resumed. So if enqueue fails, or the process dies, the locks stay
// held, and the redelivery of this stage can hand them off again.
func (g *Grant) HandOff(
	ctx context.Context, maxHold time.Duration, enqueue func(ctx context.Context, ticket string) error,
) error {
	failure, err := g.state.HandOff(ctx, maxHold, enqueue)
	if err != nil {
		return g.wrapError("hand off", err)
	}
	return failure
}

// Detach ends the grant, and keeps its locks held without this client, until a worker frees them or
// maxHold has passed. Prefer HandOff, which frees them if the ticket cannot be enqueued. The ticket
// is a secret: any client that has it, and may acquire its names, can resume or discard it.
//
// maxHold must exceed 200 ms, and be at most a year. The hold lasts all of it, and its end never
// stops a worker. But g is lost if the call has no response within maxHold, less the safety margin
// of Mutex.WithMaxHold, because the hold might then expire.
//
// On success g has ended, as if released, and a later Release or the end of Do does nothing. The
// context of Do's function stays live, so that the function can enqueue the ticket. Detaching a
// resumed grant ends its old ticket.
//
// If the error matches ErrUnknown, as when ctx ends before the response, g is lost. The client then
// gives up the locks in the background, whether or not they were detached. A resumed grant's old
// ticket stays valid if they were not. A concurrent Release or Client.Close also ends the call in
// this way. If the client is closed before it can give the locks up, they can stay held for
// maxHold.
//
// After any other error, nothing has changed, and the caller must still release g. It is ErrLost or
// ErrNotHeld if g had ended. It is ErrInvalid or ErrConflict for a grant with a min hold or a hold
// key, a re-entered one, a leadership and a job's run. It is ErrUnsupported without
// capability.Set.Detach, and on a service that can forget its locks. So it is below feature level
// 2, and below level 3 for anything but one exclusive lock. ErrLimit, ErrForbidden and
// ErrUnavailable are as for an acquire.
func (g *Grant) Detach(ctx context.Context, maxHold time.Duration) (ticket string, err error) {
	ticket, err = g.state.Detach(ctx, maxHold)
	return ticket, g.wrapError("detach", err)
}

// Resume takes over the locks that Grant.HandOff or Grant.Detach has handed on. The grant is an
// ordinary one of this client, with a lease and higher tokens, except that it cannot be upgraded or
// downgraded. The ticket's max hold never ends it. At most one grant at a time has resumed a
// ticket, and Resume never waits for that.
//
// Use Grant.Do for the work. The locks are freed if its function returns nil under a valid grant,
// and by a Release of a valid grant. The client does that even if its session ends first; if it is
// closed before it can, Client.Close fails with ErrUnknown.
//
// After an error, a panic, a loss, Client.Close or a crash, the locks stay held for the ticket, so
// that a redelivery can resume them. A later Release then fails with ErrNotHeld or ErrLost. So do
// not defer a Release in place of Do: it would free the locks after a failure too. A function whose
// context has ended might have stopped early. So even if it returns nil, the locks stay, and Do
// returns the context's cause.
//
// The error is ErrNotAcquired if another grant has resumed the ticket: retry later. A worker that
// has crashed counts for its TTL. The error is ErrHoldEnded if the ticket is no longer valid, and
// ErrInvalid if it is malformed; white space around it is ignored. The other errors are those of
// Mutex.TryAcquire, and ErrUnsupported as for Detach. No error contains the ticket.
func (c *Client) Resume(ctx context.Context, ticket string) (*Grant, error) {
	return c.ResumeFor(ctx, ticket, 0)
}

// ResumeFor is Resume for a grant that is lost after maxHold, as with Mutex.WithMaxHold. Its locks
// then stay held for the ticket, so that a worker that hangs does not block the redelivery. 0 means
// no limit, and any other needs feature level 3.
func (c *Client) ResumeFor(ctx context.Context, ticket string, maxHold time.Duration) (*Grant, error) {
	t, err := tickets.Parse(ticket)
	if err != nil {
		return nil, wrapError("resume", "", err)
	}
	g, err := c.engine.Resume(ctx, t, maxHold)
	return publicGrant(g), c.wrapError("resume", t.Specs[0].Name, err)
}

// Discard ends a ticket whose job the queue has given up, and so frees its locks. It never ends
// running work: a worker that has resumed the ticket keeps the locks until its grant ends, in
// whatever way. Below feature level 3, Discard waits for that. It also ends the ticket of a next
// stage that has not resumed yet, because that might never have been enqueued.
//
// It returns nil if nothing is left to do, even if the ticket had already ended. If ctx ends first,
// the error matches ErrUnknown, and the client keeps trying until it is closed. The other errors
// are ErrInvalid, ErrForbidden, ErrUnsupported and ErrClosed, as for Resume.
func (c *Client) Discard(ctx context.Context, ticket string) error {
	t, err := tickets.Parse(ticket)
	if err != nil {
		return wrapError("discard", "", err)
	}
	return c.wrapError("discard", t.Specs[0].Name, c.engine.Discard(ctx, t))
}
