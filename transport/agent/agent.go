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

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/session"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An Agent acquires, releases and extends on behalf of others, as a node does for its HTTP
// clients. Its own session numbers the commands, waits in queues and gets the events of
// waits. The grants belong to the beneficiaries, and stay when the agent's session ends; the
// agent does not check their validity. Any number of goroutines may use it; a node needs only
// one.
//
// The first command opens the session, and if that ends, the next command opens another. A
// command is sent again, exactly the same, until it is answered. If the session ends before,
// the command is repeated with the next session, and the machine recognizes it by its key.
//
// Only a backend inside a node lets a session act for others.
type Agent struct {
	client *session.Client

	mu      sync.Mutex            // guards the fields below
	flights map[flightKey]*flight // acquires with a key of the caller's
	flying  map[string]int        // how many of them each identity has; none is 0
	closing bool
	running sync.WaitGroup // flights
}

// A Beneficiary is whom a command is for: a session, with its secret, or nobody, which is the
// zero value. Grants that belong to nobody end with their MaxHold.
type Beneficiary struct {
	Session fsm.SessionID
	Secret  fsm.Secret
	// Identity is whom the command is counted for, and whom a grant without a session belongs to: see fsm.Command.
	Identity string
	// Proof is for nobody. A grant without a session can only be changed by a Beneficiary with the
	// same Proof as that of its acquire: a random number that its client keeps secret. An upgrade
	// or a downgrade keeps it.
	Proof uint64
	// Own is for the release of a grant that belongs to nobody: it must have been made for Identity. See fsm.Command.
	Own bool
}

// An Request says what an Agent acquires.
type Request struct {
	For     Beneficiary
	Specs   []fsm.LockSpec
	Owner   string        // "" is a unique one
	Wait    time.Duration // 0 does not wait; less than 0 waits until ctx ends
	MaxHold time.Duration // 0 is no limit, which only a session may have
	MinHold time.Duration // see Mutex.WithMinHold
	// MaxWaiters: see Mutex.WithMaxWaiters.
	MaxWaiters uint32
	// Converts is a grant of the beneficiary whose place the new one takes: see Grant.Upgrade.
	// MaxHold and MinHold must be 0: they stay as they are.
	Converts fsm.GrantID
	// Within are grants that are kept until this request has ended: if it would wait forever
	// because of them, the status is StatusDeadlock.
	Within []fsm.GrantRef
	// Key, unless zero, is the beneficiary's own number of this request. A request with the same
	// key, also through another agent, gets the grant of the first one, while that is held. So a
	// request with a key continues when its ctx has ended, and its Wait must have a limit: repeat
	// it to learn the result. If the machine does not answer, it is given up soon after that. If
	// the key is Kept, it is used up when the grant has ended, or when somebody else had the lock:
	// for fsm.TombstoneTTL, a copy then gets StatusNotHeld.
	Key fsm.Nonce
	// Expires, unless zero, is the machine time after which a request that has not reached the machine has no effect
	// (StatusLate), because its client has given up.
	Expires fsm.Instant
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
	return &Agent{client: c, flights: make(map[flightKey]*flight), flying: make(map[string]int)}, nil
}

// Acquire returns the final result of the request: it was granted (Release and Extend take
// its Grant), or refused (Refusal gives the error). The status is never StatusQueued.
//
// If ctx ends, or the agent is closed, the error says what is known:
//
//   - ErrNotAcquired: it was in the queue, and is withdrawn.
//   - ctx's error alone: there was no answer, and it is withdrawn.
//   - ErrUnavailable: it was not sent. If that is because of overload, the error is
//     ErrOverloaded, too, and comes at once.
//   - ErrUnknown: it may still be granted. A grant that nobody uses ends with its MaxHold
//     or its session.
//
// Unless it has a Key, an acquire whose ctx has ended is withdrawn in the background, while
// the agent's session is open.
func (a *Agent) Acquire(ctx context.Context, r Request) (fsm.Result, error) {
	if r.Key != (fsm.Nonce{}) {
		return a.join(ctx, r)
	}
	r.Key = backend.NewNonce().Transient() // so that it can be repeated with another session
	return a.acquire(ctx, &r, false)
}

// acquire is Acquire. keyed: the request has its client's own key, and ctx limits only how long it
// is sent without an answer.
func (a *Agent) acquire(ctx context.Context, q *Request, keyed bool) (fsm.Result, error) {
	c := a.client
	began := c.Now()
	for doubt := false; ; doubt = true { // after the first session, which may have granted it
		s, err := c.Session(ctx)
		var r fsm.Result
		if err == nil {
			wait := fsm.Forever
			if q.Wait >= 0 { // what is left of it now: opening the session may have taken long
				wait = fsm.Duration(max(0, q.Wait-(c.Now()-began)))
			}
			r, err = s.AcquireFor(ctx, q.command(wait), keyed)
		}
		switch {
		case err == nil && r.Status == fsm.StatusBusy && q.Wait > 0: // it has waited with an earlier session
			r.Status = fsm.StatusTimeout
			return r, nil
		case err == nil && r.Status == fsm.StatusLate && doubt:
			return r, wrapAcquireError(q.Specs, backend.ErrUnknown)
		case err != nil && doubt && !errors.Is(err, backend.ErrSessionGone) && !errors.Is(err, backend.ErrUnknown):
			return r, wrapAcquireError(q.Specs, fmt.Errorf("%w: %w", backend.ErrUnknown, err))
		case !errors.Is(err, backend.ErrSessionGone):
			return r, wrapAcquireError(q.Specs, err)
		}
	}
}

func wrapAcquireError(specs []fsm.LockSpec, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("acquire %s: %w", session.QuoteNames(specs), err)
}

func wrapError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %q: %w", op, name, err)
}

func (q *Request) command(wait fsm.Duration) fsm.Command {
	c := fsm.Command{
		Op: fsm.OpAcquire, Specs: q.Specs, Owner: q.Owner, Wait: wait, MaxHold: fsm.Duration(q.MaxHold),
		MinHold: fsm.Duration(q.MinHold), Nonce: q.Key, Expires: q.Expires,
		Within: q.Within, Detect: (q.Within != nil || q.Converts != 0) && wait != 0, MaxWaiters: q.MaxWaiters, Converts: q.Converts,
	}
	q.For.of(&c)
	return c
}

// Ref returns a reference to one of the beneficiary's grants, for Request.Within.
func (b *Beneficiary) Ref(g fsm.GrantID) fsm.GrantRef {
	if b.Session == fsm.ReservedSession {
		return fsm.GrantRef{Grant: g, Proof: b.Proof}
	}
	return backend.Ref(b.Session, b.Secret, g)
}

// of makes c a command on the beneficiary's behalf.
func (b *Beneficiary) of(c *fsm.Command) {
	c.Behalf, c.Identity, c.Proof = fsm.BehalfNobody, b.Identity, b.Proof
	if b.Session != fsm.ReservedSession {
		c.Behalf, c.For, c.Secret, c.Proof = fsm.BehalfAnother, b.Session, b.Secret, 0
	} else if c.Op == fsm.OpRelease {
		c.Own = b.Own
	}
}

// Release releases a grant of the beneficiary. name must be one of its names. The status is
// StatusNotHeld if the grant had ended before. If ctx ends first, the error is ctx's and
// either ErrUnknown, and the agent continues, or ErrUnavailable, and nothing was done.
func (a *Agent) Release(ctx context.Context, to Beneficiary, name string, g fsm.GrantID) (fsm.Result, error) {
	c := fsm.Command{Op: fsm.OpRelease, Grant: g, Specs: []fsm.LockSpec{{Name: name}}}
	to.of(&c)
	r, err := a.do(ctx, c, session.Urgent)
	return r, wrapError("release", name, err)
}

// Extend moves the end of a grant's MaxHold to d from now, but never to an earlier time. name
// must be one of its names. Status and errors are as for Release.
func (a *Agent) Extend(ctx context.Context, to Beneficiary, name string, g fsm.GrantID, d time.Duration) (fsm.Result, error) {
	c := fsm.Command{Op: fsm.OpExtend, Grant: g, Specs: []fsm.LockSpec{{Name: name}}, MaxHold: fsm.Duration(d)}
	to.of(&c)
	r, err := a.do(ctx, c, session.Ordinary)
	return r, wrapError("extend", name, err)
}

// do sends a command until it is answered, if necessary with several sessions.
func (a *Agent) do(ctx context.Context, c fsm.Command, priority session.Priority) (fsm.Result, error) {
	for doubt := false; ; {
		s, err := a.client.Session(ctx)
		var r fsm.Result
		if err == nil {
			var sent bool
			r, sent, err = s.DoFor(ctx, c, priority)
			doubt = doubt || sent
		}
		gone := errors.Is(err, backend.ErrSessionGone) || err == nil && session.EndsSession(r.Status)
		switch {
		case gone && doubt && !isRepeatable(&c):
			return r, fmt.Errorf("%w: the session of its sender has ended", backend.ErrUnknown)
		case err == nil && doubt && (r.Status == fsm.StatusNotHeld || r.Status == fsm.StatusBusy):
			// The same command may have released it, or written the key, with an earlier session.
			return r, fmt.Errorf("%w: it is not as it was", backend.ErrUnknown)
		case err == nil && doubt && r.Status == fsm.StatusLate:
			return r, fmt.Errorf("%w: it could not be repeated in time", backend.ErrUnknown)
		case gone: // repeat it with the next one
		case err == nil:
			return r, nil
		default:
			if doubt && !errors.Is(err, backend.ErrUnknown) {
				err = fmt.Errorf("%w: %w", backend.ErrUnknown, err)
			}
			return fsm.Result{}, err
		}
	}
}

// Close withdraws waiting acquires and closes the agent's session; grants stay. Acquires in
// flight return ErrClosed, and ErrUnknown if they were sent. Its errors are those of
// Client.Close.
func (a *Agent) Close(ctx context.Context) error {
	a.mu.Lock()
	a.closing = true
	a.mu.Unlock()
	err := a.client.Close(ctx)
	a.running.Wait()
	return err
}
