package lockapi

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Client has a session with the service, renews it, and holds what is acquired
// through it. Any number of goroutines may use it; a process needs only one.
//
// The first acquire opens the session. If the session is lost, all grants are lost, and
// the next acquire opens another.
type Client struct {
	backend      backend.Backend
	options      Options      // with defaults
	owned        bool         // Close closes backend
	agent        bool         // the client of an Agent
	capabilities Capabilities // of the backend; they do not change
	warnings     warningQueue

	mu          sync.Mutex // guards the fields below; never held while the Backend is called
	current     *session   // nil before the first acquire
	savedRecord record     // what this client has written to its session file, or read from it
	resumeNonce fsm.Nonce  // the same for all tries to resume
	closing     bool
	closed      chan struct{} // closed when Close is done
	err         error         // of Close; read after closed
	tasks       sync.WaitGroup
}

// New returns a client that uses b, which it does not close. It sends nothing. The error
// is ErrInvalid, with all errors in the options, or ErrUnsupported if b lacks any of
// Options.Require.
func New(b backend.Backend, o Options) (*Client, error) {
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("lockapi: %w", err)
	}
	has := b.Capabilities()
	if err := has.Check(o.Require); err != nil {
		return nil, fmt.Errorf("lockapi: %w", err)
	}
	o = o.withDefaults()
	if has.Caveat != "" {
		o.Logger.Warn("locks may exclude fewer than expected", "cause", has.Caveat)
	}
	return &Client{backend: b, options: o, capabilities: has, warnings: warningQueue{call: o.OnWarning}, closed: make(chan struct{})}, nil
}

// Inspect reads locks, or a session. The result has every change that was acknowledged
// before, unless q.Stale. It opens no session. It retries until there is an answer or ctx
// ends.
func (c *Client) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	view, err := c.inspect(ctx, q)
	return view, wrapError("inspect", q.Name, err)
}

func (c *Client) inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	for n := 0; ; n++ {
		view, err := c.backend.Inspect(ctx, q)
		again := errors.Is(err, ErrUnavailable) || errors.Is(err, ErrUnknown)
		if err == nil || !again || errors.Is(err, ErrClosed) || ctx.Err() != nil {
			return view, err
		}
		if !wait.For(ctx, nil, backend.PauseAfter(err, n)) {
			return backend.View{}, unsentError(ctx, err)
		}
	}
}

// Session is the number of the session, as lists show it; 0 while there is none. It changes
// when a session is lost.
func (c *Client) Session() fsm.SessionID {
	c.mu.Lock()
	s := c.current
	c.mu.Unlock()
	if s == nil {
		return 0
	}
	return s.number()
}

// Close closes the session, which releases its locks and withdraws its waits, and removes
// the session file. All grants end before the command is sent, and waiting acquires return
// ErrClosed. If ctx ends first, or the service does not answer for a TTL, the error is
// ErrUnknown and that of a context: the client is closed nevertheless, and the session
// ends with its TTL at the latest. When ctx ends, also before the call, Close still waits for a
// tenth of a second. So it can be deferred with the context of the work. A second Close waits
// for the first and returns the same error.
func (c *Client) Close(ctx context.Context) error {
	c.mu.Lock()
	first := !c.closing
	c.closing = true
	s := c.current
	c.mu.Unlock()
	ctx, cancel := lingering(ctx) // many defer Close with a context that ends before it, with which nothing would be sent
	defer cancel()
	if !first {
		select {
		case <-c.closed:
			return c.err
		case <-ctx.Done():
			return wrapError("close", "", fmt.Errorf("%w: %w", ErrUnknown, context.Cause(ctx)))
		}
	}
	var err error
	if s != nil {
		err = s.close(ctx)
	}
	c.tasks.Wait() // they all end with the session's context
	if c.owned {
		err = errors.Join(err, c.backend.Close())
	}
	c.err = wrapError("close", "", err)
	logqueue.Flush(c.options.Logger)
	close(c.closed)
	return c.err
}

// spawn runs f, which must end with the session, in a goroutine that Close waits for. It returns
// false, and does nothing, if the client was closed.
func (c *Client) spawn(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closing {
		c.tasks.Go(f)
	}
	return !c.closing
}

// session returns an open session, and opens one if there is none. If ctx ends first,
// nothing was sent for the caller.
func (c *Client) session(ctx context.Context) (*session, error) {
	s, err := c.currentSession()
	if err != nil {
		return nil, err
	}
	select {
	case <-s.opened: // nearly always, and this takes no lock of the other channels
		return s, nil
	default:
	}
	select {
	case <-s.opened:
		return s, nil
	case <-s.ctx.Done():
		return s, s.cause()
	case <-ctx.Done():
		return nil, c.unreached(ctx)
	}
}

// unreached is the error if ctx has ended before there was a session. Some backends know why.
func (c *Client) unreached(ctx context.Context) error {
	if b, ok := c.backend.(interface{ Reach(context.Context) error }); ok {
		if err := b.Reach(ctx); errors.Is(err, ErrUnavailable) {
			return err
		}
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, ctx.Err())
}

// currentSession returns the current session, which may not be open yet, or a new one.
func (c *Client) currentSession() (*session, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing {
		return nil, ErrClosed
	}
	if c.current != nil {
		switch cause := c.current.cause(); { // read only once, since it may change
		case cause == nil:
			return c.current, nil
		case errors.Is(cause, ErrFenced):
			return nil, ErrFenced
		}
	}
	rest := time.Duration(0)
	if last := c.current; last != nil {
		// Do not open sessions at a high rate if they end at once.
		rest = min(max(0, c.options.TTL/renewShare-(c.options.now()-last.born)), reopenPauseMax)
	}
	c.current = newSession(c)
	s := c.current
	c.tasks.Go(func() { s.run(rest) })
	return s, nil
}

// fenced tells whether another process has resumed the session. It asks the session, so
// that it is true as soon as grants end.
func (c *Client) fenced() bool { // under mu
	return c.current != nil && errors.Is(c.current.cause(), ErrFenced)
}

// wrapError adds the operation and the name to err.
func wrapError(did, name string, err error) error {
	switch {
	case err == nil:
		return nil
	case name == "":
		return fmt.Errorf("lockapi: %s: %w", did, err)
	default:
		return fmt.Errorf("lockapi: %s %q: %w", did, name, err)
	}
}

// lingering returns a context that ends withdrawTimeout after ctx, with ctx's error as its cause. Call cancel.
func lingering(ctx context.Context) (longer context.Context, cancel func()) {
	longer, end := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		time.AfterFunc(withdrawTimeout, func() { end(ctx.Err()) })
	})
	return longer, func() {
		stop()
		end(nil)
	}
}
