package lockapi

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// Detach hands the lock on to another process, such as a queue's worker, which passes the ticket to
// Client.Resume. The lock is never free in between. It stays held without this client, until a
// worker frees it or maxHold has passed. The ticket is a secret: any client that has it, and may
// acquire the name, can resume the lock.
//
// maxHold must exceed 200 ms, and be at most a year. The hold lasts all of it, and its end never
// stops a worker. But g is lost if the call has no response within maxHold, less the safety margin
// of Mutex.WithMaxHold, because the hold might then expire.
//
// On success g has ended, as if released, and a later Release or the end of Do does nothing. The
// context of Do's function stays live, so that the function can enqueue the ticket. If that fails,
// resume the ticket and release the grant. Detaching a resumed grant invalidates its old ticket.
//
// If the error matches ErrUnknown, as when ctx ends before the response, g is lost. The client then
// gives up the lock in the background, whether or not it was detached. A resumed grant's old ticket
// stays valid if it was not. A concurrent Release or Client.Close also ends the call in this way.
// If the client is closed before it can give the lock up, that can stay held for maxHold.
//
// After any other error, nothing has changed, and the caller must still release g. It is ErrLost or
// ErrNotHeld if g had ended. It is ErrInvalid or ErrConflict unless g is its owner's only grant of
// one exclusive lock, without a min hold, a hold key or a job. It is ErrUnsupported without
// capability.Set.Detach, below feature level 2, and in a fleet that can forget its locks. ErrLimit,
// ErrForbidden and ErrUnavailable are as for an acquire.
func (g *Grant) Detach(ctx context.Context, maxHold time.Duration) (ticket string, err error) {
	ticket, err = g.state.Detach(ctx, maxHold)
	return ticket, g.wrapError("detach", err)
}

// Resume takes over the lock that Grant.Detach has handed on. The grant is an ordinary one of this
// client, with a lease and a higher token, except that it cannot be downgraded. The hold's max hold
// never ends it. At most one grant at a time has resumed a ticket, and Resume never waits for that.
//
// Use Grant.Do for the work. The lock is freed if its function returns nil under a valid grant, and
// by a Release of a valid grant. After an error, a panic, a loss, Client.Close or a crash, the lock
// stays held for the ticket, so that a redelivery can resume it. So do not defer a Release in place
// of Do: it would free the lock after a failure too. A function whose context has ended might have
// stopped early. So even if it returns nil, the lock stays, and Do returns the context's cause.
//
// The error is ErrNotAcquired if another grant has resumed the ticket: retry later. A worker that
// has crashed counts for its TTL. The error is ErrHoldEnded if the ticket is no longer valid, and
// ErrInvalid if it is malformed; white space around it is ignored. The other errors are those of
// Mutex.TryAcquire, and ErrUnsupported as for Detach. No error contains the ticket.
func (c *Client) Resume(ctx context.Context, ticket string) (*Grant, error) {
	key, name, err := session.ParseTicket(ticket)
	if err != nil {
		return nil, wrapError("resume", "", err)
	}
	g, err := c.engine.Resume(ctx, key, name)
	return publicGrant(g), c.wrapError("resume", name, err)
}
