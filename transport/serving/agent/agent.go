// Package agent sends commands on behalf of clients that have no session engine: a node's HTTP,
// Redis and etcd clients, and operators. Its errors are those of package backend.
package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
)

// An Agent sends commands on behalf of other parties. Its own session numbers the commands, waits
// in queues and receives the resulting events. The grants belong to the beneficiaries and outlive
// the agent's session; the agent does not track their validity. It is safe for concurrent use, and
// a node needs only one.
//
// The first command opens the session, and if that ends, the next command opens another. A command
// is retried unchanged until there is a response. If the session ends first, the command is
// repeated in the next session, and the state machine recognizes it by its key.
//
// Only a backend inside a node lets a session act for others.
type Agent struct {
	client *session.Client

	mu          sync.Mutex                   // guards the fields below
	keyed       map[requestKey]*keyedRequest // acquires that carry their client's key
	perIdentity map[string]int               // their number per identity; no zero entries
	closing     bool
	running     sync.WaitGroup // goroutines of keyed acquires
}

// A Beneficiary is the party that a command is for: a session with its secret, or no session, which
// is the zero value. Grants without a session end with their MaxHold.
type Beneficiary struct {
	Session api.SessionID
	Secret  api.Secret
	// Identity is whose quota the command counts against, and who owns a grant without a session:
	// see api.Command.
	Identity string
	// Proof protects a grant without a session: only a Beneficiary with the acquire's Proof can
	// change it. It is a random number that the client keeps secret, and it survives upgrades and
	// downgrades.
	Proof uint64
	// Own restricts the release of a grant without a session to grants acquired for Identity. See
	// api.Command.
	Own bool
}

// A Request describes an acquire.
type Request struct {
	For     Beneficiary
	Specs   []api.LockSpec
	Owner   string        // empty generates a unique owner
	Wait    time.Duration // 0 does not wait; negative waits until ctx ends
	MaxHold time.Duration // 0 means no limit, which requires a session
	MinHold time.Duration // see lockapi.Mutex.WithMinHold
	// MaxWaiters limits the queue: see lockapi.Mutex.WithMaxWaiters.
	MaxWaiters uint32
	// Converts is a grant of the beneficiary that the new one replaces: see lockapi.Grant.Upgrade.
	// MaxHold and MinHold must be 0, and carry over.
	Converts api.GrantID
	// Within are grants that stay held until this request ends. If it would wait forever because of
	// them, the status is StatusDeadlock.
	Within []api.GrantRef
	// Manual makes the grant a key, and requires a ManualKey. Unlike other keyed requests, it
	// is withdrawn when ctx ends. The error is then ErrUnknown.
	Manual *api.ManualHold
	// Resumes makes the request take over a ticket's locks, which Specs must list. It never waits.
	Resumes *ticket.Ticket
	// Notify makes the grant accept recalls, which go to the beneficiary's session. It requires
	// one. Converts must be 0.
	Notify bool
	// Key, if set, is the beneficiary's idempotency key. A request with the same key, even through
	// another agent, gets the first request's grant while that is held. A keyed request therefore
	// continues after its ctx has ended, and its Wait must be finite: retry it to get the result.
	// Without a response from the state machine, it is given up soon after Wait. Unless the key is
	// transient, it is used up once the grant has ended or the lock was found busy: for
	// fsm.TombstoneTTL, a retry then gets StatusNotHeld.
	Key api.Nonce
	// Expires, if set, is the machine time at which the client gives up. A request that reaches the
	// state machine later has no effect (StatusLate).
	Expires api.Instant
}

// Options configure an Agent's own session. The zero value is ready to use.
type Options struct {
	TTL    time.Duration // 0 means backend.DefaultTTL
	Label  string        // identifies the session in listings; the default is host/pid/program
	Logger *slog.Logger  // nil logs nothing
}

// New returns an agent that uses b. It sends nothing, and Close leaves b open. The error is
// ErrInvalid, listing every invalid option.
func New(b backend.Backend, o Options) (*Agent, error) {
	c, err := session.NewClient(b, session.Config{TTL: o.TTL, Label: o.Label, Logger: o.Logger})
	if err != nil {
		return nil, fmt.Errorf("agent: %w", err)
	}
	return &Agent{client: c, keyed: make(map[requestKey]*keyedRequest), perIdentity: make(map[string]int)}, nil
}

// Acquire returns the request's final result: a grant for Release and Extend, or a rejection, whose
// error backend.Refusal returns. The status is never StatusQueued.
//
// If ctx ends or the agent is closed, the error says what is known:
//
//   - ErrNotAcquired: the acquire was queued and has been withdrawn.
//   - only ctx's error: there was no response, and the acquire has been withdrawn.
//   - ErrUnavailable: it was not sent. On overload, Acquire fails immediately, and the error also
//     matches ErrOverloaded.
//   - ErrUnknown: it might still be granted. An unused grant ends with its MaxHold or its session.
//
// An acquire without a Key whose ctx has ended is withdrawn in the background, for as long as the
// agent's session is open.
func (a *Agent) Acquire(ctx context.Context, r Request) (api.Result, error) {
	if r.Manual != nil {
		return a.holdManually(ctx, r)
	}
	if r.Key != (api.Nonce{}) {
		return a.join(ctx, r)
	}
	r.Key = backend.NewNonce().Transient() // lets it be repeated in another session
	return a.acquire(ctx, &r, false)
}

// acquire implements Acquire. If keyed, the request carries its client's key, and ctx limits only
// how long it is sent without a response.
func (a *Agent) acquire(ctx context.Context, q *Request, keyed bool) (api.Result, error) {
	c := a.client
	began := c.Now()
	for uncertain := false; ; uncertain = true { // an earlier session might have been granted the lock
		s, err := c.Session(ctx)
		var r api.Result
		if err == nil {
			wait := api.Forever
			if q.Wait >= 0 { // only the remainder: opening the session can take a while
				wait = api.Duration(max(0, q.Wait-(c.Now()-began)))
			}
			r, err = s.AcquireFor(ctx, q.command(wait), keyed)
		}
		switch {
		case err == nil && r.Status == api.StatusBusy && q.Wait > 0: // it waited in an earlier session
			r.Status = api.StatusTimeout
			return r, nil
		case err == nil && r.Status == api.StatusLate && uncertain:
			return r, wrapAcquireError(q.Specs, backend.ErrUnknown)
		case err != nil && uncertain && !errors.Is(err, backend.ErrSessionGone) && !errors.Is(err, backend.ErrUnknown):
			return r, wrapAcquireError(q.Specs, fmt.Errorf("%w: %w", backend.ErrUnknown, err))
		case !errors.Is(err, backend.ErrSessionGone):
			return r, wrapAcquireError(q.Specs, err)
		}
	}
}

func wrapAcquireError(specs []api.LockSpec, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("acquire %s: %w", session.QuoteNames(specs), err)
}

func wrapError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s: %w", op, usertext.Quote(name), err)
}

func (q *Request) command(wait api.Duration) api.Command {
	c := api.Command{
		Op: api.OpAcquire, Specs: q.Specs, Owner: q.Owner, Wait: wait, MaxHold: api.Duration(q.MaxHold),
		MinHold: api.Duration(q.MinHold), Nonce: q.Key, Expires: q.Expires,
		Within: q.Within, Detect: q.Within != nil || q.Converts != 0 && wait != 0, MaxWaiters: q.MaxWaiters,
		Converts: q.Converts, Notify: q.Notify, Manual: q.Manual,
	}
	if t := q.Resumes; t != nil {
		c.Resume, c.HoldKey, c.Stage = true, t.Key, t.Stage
	}
	q.For.apply(&c)
	return c
}

// Ref returns a reference to one of the beneficiary's grants, for Request.Within.
func (b *Beneficiary) Ref(g api.GrantID) api.GrantRef {
	if b.Session == api.ReservedSession {
		return api.GrantRef{Grant: g, Proof: b.Proof}
	}
	return backend.Ref(b.Session, b.Secret, g)
}

// apply makes c a command on the beneficiary's behalf.
func (b *Beneficiary) apply(c *api.Command) {
	c.Behalf = api.BehalfNobody
	c.Identity = b.Identity
	c.Proof = b.Proof
	if b.Session != api.ReservedSession {
		c.Behalf = api.BehalfAnother
		c.For = b.Session
		c.Secret = b.Secret
		c.Proof = 0
	} else if c.Op == api.OpRelease {
		c.Own = b.Own
	}
}

// Release frees the locks of a grant of the beneficiary; name must be one of them. The status is
// StatusNotHeld if the grant had already ended. If ctx ends first, the error matches ctx's and
// either ErrUnknown (the agent keeps trying) or ErrUnavailable (nothing was done).
func (a *Agent) Release(ctx context.Context, to Beneficiary, name string, g api.GrantID) (api.Result, error) {
	return a.release(ctx, to, api.Command{Grant: g, Specs: []api.LockSpec{{Name: name}}})
}

func (a *Agent) release(ctx context.Context, to Beneficiary, c api.Command) (api.Result, error) {
	c.Op = api.OpRelease
	to.apply(&c)
	r, err := a.do(ctx, c, session.Urgent)
	return r, wrapError("release", c.Specs[0].Name, err)
}

// Extend moves the end of a grant's MaxHold to d from now, but never earlier. Its arguments, status
// and errors are as for Release.
func (a *Agent) Extend(
	ctx context.Context, to Beneficiary, name string, g api.GrantID, d time.Duration,
) (api.Result, error) {
	c := api.Command{Op: api.OpExtend, Grant: g, Specs: []api.LockSpec{{Name: name}}, MaxHold: api.Duration(d)}
	to.apply(&c)
	r, err := a.do(ctx, c, session.Ordinary)
	return r, wrapError("extend", name, err)
}

// do sends a command until there is a response, across sessions if necessary.
func (a *Agent) do(ctx context.Context, c api.Command, priority session.Priority) (api.Result, error) {
	for uncertain := false; ; {
		s, err := a.client.Session(ctx)
		var r api.Result
		if err == nil {
			var sent bool
			r, sent, err = s.DoFor(ctx, c, priority)
			uncertain = uncertain || sent
		}
		gone := errors.Is(err, backend.ErrSessionGone) || err == nil && session.EndsSession(r.Status)
		switch {
		case gone && uncertain && !isRepeatable(&c):
			return r, fmt.Errorf("%w: the node's own session ended", backend.ErrUnknown)
		case err == nil && (c.Op == api.OpRecall || c.Op == api.OpFinish) && !gone: // an earlier attempt does not matter
			return r, nil
		case err == nil && uncertain && (r.Status == api.StatusNotHeld || r.Status == api.StatusBusy):
			// The same command might have released the grant, or written the key, in an earlier
			// session.
			return r, fmt.Errorf("%w: an earlier attempt might have changed it", backend.ErrUnknown)
		case err == nil && uncertain && r.Status == api.StatusLate:
			return r, fmt.Errorf("%w: it could not be retried in time", backend.ErrUnknown)
		case gone: // repeat it in the next session
		case err == nil:
			return r, nil
		default:
			if uncertain && !errors.Is(err, backend.ErrUnknown) {
				err = fmt.Errorf("%w: %w", backend.ErrUnknown, err)
			}
			return api.Result{}, err
		}
	}
}

// Close withdraws waiting acquires and closes the agent's session; grants remain. Acquires in
// flight return ErrClosed, plus ErrUnknown if they were sent. The errors are those of
// lockapi.Client.Close.
func (a *Agent) Close(ctx context.Context) error {
	a.mu.Lock()
	a.closing = true
	a.mu.Unlock()
	err := a.client.Close(ctx)
	a.running.Wait()
	return err
}
