package session

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/clock"
	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Client has a session with the service, renews it, and holds what is acquired
// through it. Any number of goroutines may use it; a process needs only one.
//
// The first acquire opens the session. If the session is lost, all grants are lost, and
// the next acquire opens another.
type Client struct {
	backend      backend.Backend
	config       Config               // with defaults
	now          func() time.Duration // monotonic; should keep running while the host sleeps
	capabilities backend.Capabilities // of the backend; they do not change
	warnings     warningQueue

	mu          sync.Mutex // guards the fields below; never held while the Backend is called
	current     *Session   // nil before the first acquire
	savedRecord record     // what this client has written to its session file, or read from it
	resumeNonce fsm.Nonce  // the same for all tries to resume
	closing     bool
	closed      chan struct{} // closed when Close is done
	err         error         // of Close; read after closed
	tasks       sync.WaitGroup
}

// NewClient returns a client that uses b. It sends nothing. The error is ErrInvalid, or
// ErrUnsupported if b does not meet o.Require.
func NewClient(b backend.Backend, o Config) (*Client, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	c := &Client{backend: b, capabilities: b.Capabilities(), closed: make(chan struct{})}
	if err := c.capabilities.Check(o.Require); err != nil {
		return nil, err
	}
	if clocked, ok := b.(Clocked); ok {
		c.backend, c.now = clocked.Backend, clocked.Now
	} else {
		c.now = clock.System()
	}
	c.config, c.warnings.call = o.withDefaults(), o.OnWarning
	if caveat := c.capabilities.Caveat; caveat != "" {
		c.config.Logger.Warn("locks may exclude fewer than expected", "cause", caveat)
	}
	return c, nil
}

// Capabilities returns the backend's capabilities.
func (c *Client) Capabilities() backend.Capabilities { return c.capabilities }

// Now reads the monotonic clock by which the client measures leases.
func (c *Client) Now() time.Duration { return c.now() }

func (c *Client) unsupported(feature string) error {
	return fmt.Errorf("%w: backend %q does not support %s", backend.ErrUnsupported, c.capabilities.Backend, feature)
}

// SessionID is the number of the session, as lists show it; 0 while there is none. It changes
// when a session is lost.
func (c *Client) SessionID() fsm.SessionID {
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
			return fmt.Errorf("%w: %w", backend.ErrUnknown, context.Cause(ctx))
		}
	}
	var err error
	if s != nil {
		err = s.close(ctx)
	}
	c.tasks.Wait() // they all end with the session's context
	if c.config.CloseBackend {
		err = errors.Join(err, c.backend.Close())
	}
	c.err = err
	logqueue.Flush(c.config.Logger)
	close(c.closed)
	return c.err
}

// Go runs f, which must end with the session, in a goroutine that Close waits for. It returns
// false, and does nothing, if the client was closed.
func (c *Client) Go(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closing {
		c.tasks.Go(f)
	}
	return !c.closing
}

// Session returns an open session, and opens one if there is none. If ctx ends first,
// nothing was sent for the caller.
func (c *Client) Session(ctx context.Context) (*Session, error) {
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
		if err := b.Reach(ctx); errors.Is(err, backend.ErrUnavailable) {
			return err
		}
	}
	return fmt.Errorf("%w: %w", backend.ErrUnavailable, ctx.Err())
}

// currentSession returns the current session, which may not be open yet, or a new one.
func (c *Client) currentSession() (*Session, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing {
		return nil, backend.ErrClosed
	}
	if c.current != nil {
		switch cause := c.current.cause(); { // read only once, since it may change
		case cause == nil:
			return c.current, nil
		case errors.Is(cause, backend.ErrFenced):
			return nil, backend.ErrFenced
		}
	}
	rest := time.Duration(0)
	if last := c.current; last != nil {
		// Do not open sessions at a high rate if they end at once.
		rest = min(max(0, c.config.TTL/renewShare-(c.now()-last.born)), reopenPauseMax)
	}
	c.current = newSession(c)
	s := c.current
	c.tasks.Go(func() { s.run(rest) })
	return s, nil
}

// fenced tells whether another process has resumed the session. It asks the session, so
// that it is true as soon as grants end.
func (c *Client) fenced() bool { // under mu
	return c.current != nil && errors.Is(c.current.cause(), backend.ErrFenced)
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
