package election

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// ErrLeading means that this candidate already leads through the same client. Nothing was changed.
// Resign first, or give each candidate in the process its own name. After a failed Resign, the
// release may still be in progress: campaign again shortly.
var ErrLeading = errors.New("this candidate already leads through this client: resign first, or use " +
	"another candidate name")

// An Election is one candidate's handle on a leader election. It is stateless and safe for
// concurrent use.
type Election struct {
	client    *lockapi.Client
	name      string
	candidate string
}

// New returns candidate's handle on the named election. The leader holds client.Mutex(name), with
// candidate as the owner that lists show. Nothing is sent or validated until Campaign. candidate
// must be 1 to 128 bytes of UTF-8 and must not start with "~".
func New(client *lockapi.Client, name, candidate string) *Election {
	return &Election{client: client, name: name, candidate: candidate}
}

// Campaign waits until this candidate is elected or ctx is done. On error it neither leads nor
// waits. It returns the errors of lockapi.Mutex.Acquire, or ErrLeading.
//
// Resign a lost leadership too. Otherwise its work might still run, so the next campaign tells it
// to stop, and waits for the end of its grace period: see Leadership.
func (e *Election) Campaign(ctx context.Context) (*Leadership, error) {
	if e.candidate == "" {
		return nil, e.wrapError(fmt.Errorf("%w: the candidate has no name", lockapi.ErrInvalid))
	}
	grant, err := e.client.Mutex(e.name).WithReentrantOwner(e.candidate).Acquire(session.AsCampaign(ctx))
	if err != nil {
		return nil, e.wrapError(err)
	}
	if grant.Count() > 1 { // the mutex is reentrant, but leadership is not
		_ = grant.Release(ctx) // continues in the background
		return nil, e.wrapError(ErrLeading)
	}
	return &Leadership{Token: grant.Token, grant: grant}, nil
}

func (e *Election) wrapError(err error) error {
	return fmt.Errorf("election %s: campaign of %s: %w", usertext.Quote(e.name), usertext.Quote(e.candidate), err)
}

// A Leadership is a candidate's term as leader. Like a lockapi.Grant, it is valid again after an
// outage if the service has kept it, unless the leader was told to stop: the loss has closed Done
// or canceled a context, or the candidate has campaigned again.
//
// Such a leader stays lost. If it does not resign, the client does so after a grace period of three
// TTLs, and at least 30 s. Work that takes longer to stop can overlap with the next leader's.
//
// The client also resigns for a leader whose last check has failed, and that does not check again
// within five minutes once it is valid. The wait is longer if the grace period is, or three of the
// leader's longest intervals between checks. The client logs an error after 30 s. One successful
// check, on any goroutine, keeps the leadership.
type Leadership struct {
	// Token is higher than every earlier leader's token. Send it with every write, so that the
	// resource can reject writes from earlier leaders.
	Token lockapi.Token

	grant *lockapi.Grant
}

// Context returns a context that derives from parent, and is also canceled when the leadership
// ends. Run the leader's work under it, and call cancel afterwards: see lockapi.Grant.Context.
func (l *Leadership) Context(parent context.Context) (ctx context.Context, cancel context.CancelFunc) {
	return l.grant.Context(parent)
}

// Done returns a channel that is closed when the leadership ends.
func (l *Leadership) Done() <-chan struct{} { return l.grant.Done() }

// Err checks the clock, and returns nil if the candidate certainly still leads. Otherwise the error
// is lockapi.ErrNotHeld after Resign, lockapi.ErrClosed after Client.Close, or lockapi.ErrLost.
func (l *Leadership) Err() error { return l.grant.Err() }

// Valid checks the clock and reports whether the candidate certainly still leads. Check it before
// an irreversible action.
func (l *Leadership) Valid() bool { return l.grant.Valid() }

// Store stores a value of at most 4 KiB, such as the leader's address. Observe reports it until the
// leadership ends; the next leader can still read it with lockapi.Client.Load and the election's
// name. It may be lost with the leadership: see lockapi.Grant.StoreEphemeral, whose errors Store
// returns.
func (l *Leadership) Store(ctx context.Context, value string) error {
	return l.grant.StoreEphemeral(ctx, value)
}

// Resign ends the leadership, and the next candidate takes over immediately. Stop the leader's work
// first. This candidate no longer leads afterwards, regardless of the result. lockapi.ErrLost means
// that the service had ended the leadership, so the next leader may have overlapped with it. After
// lockapi.ErrUnknown, the client continues in the background: see lockapi.Grant.Release.
func (l *Leadership) Resign(ctx context.Context) error { return l.grant.Release(ctx) }
