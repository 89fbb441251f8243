package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/bootclock"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/internal/async"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
)

// A Client opens a session on first use, and a new one whenever the last has ended. It is safe for
// concurrent use.
type Client struct {
	backend       backend.Backend
	async         *async.Backend       // nil if the backend has none
	config        Config               // with defaults
	now           func() time.Duration // monotonic; should keep running while the host sleeps
	capabilities  capability.Set       // read once
	inherited     chain                // Config.Within
	warnings      warningQueue
	diagnoser     backend.Diagnoser // nil if the backend is none, or without Config.OutageLogger
	dialer        dialer            // nil if the backend is none
	store         externalStore     // nil if the backend is none
	stopReports   func()            // ends the logging of outages
	alertLog      *slog.Logger      // see AlertLog
	backgroundLog *slog.Logger      // gets the failures that no caller sees; it never blocks

	refusals   refusals
	hasOverdue atomic.Bool // some function's release has become a pending one
	hasOpened  atomic.Bool // some session has opened

	untilClosing context.Context // ends when closing is set
	setClosing   context.CancelFunc
	running      *running
	closeLater   sync.Once // starts the goroutine that closes a drained client
	unreported   unreported
	finishes     finishes
	declarations declarations
	jobClock     jobclient.Clock

	// spareAcquires holds zeroed *pendingAcquire values, the largest allocation of a lock cycle.
	spareAcquires sync.Pool

	mu      sync.Mutex // guards the fields below; never held across a backend call
	current *Session   // nil before the first acquire
	closing bool
	closed  chan struct{} // closed when Close is done
	err     error         // result of Close; read only after closed
	tasks   sync.WaitGroup
}

// NewClient returns a client that uses b. It sends nothing. The error is ErrInvalid, or
// ErrUnsupported if b does not meet o.Require.
func NewClient(b backend.Backend, o Config) (*Client, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	c := &Client{backend: b, capabilities: b.Capabilities(), closed: make(chan struct{}), stopReports: func() {}}
	if err := backend.CheckCapabilities(c.capabilities, o.Require); err != nil {
		return nil, err
	}
	clocked, isClocked := b.(Clocked)
	if !clocked.IsFake {
		c.inherited = newChain(o.Within)
	}
	if isClocked {
		c.backend, c.now = clocked.Backend, clocked.Now
	} else {
		c.now = bootclock.System()
	}
	if err := backend.CheckKeeps(c.backend, o.Require); err != nil {
		return nil, err
	}
	c.running = newRunning()
	c.untilClosing, c.setClosing = context.WithCancel(context.Background())
	c.async = async.Of(c.backend)
	c.dialer, _ = c.backend.(dialer)
	c.store, _ = c.backend.(externalStore)
	c.config, c.warnings.call = o.withDefaults(), o.OnWarning
	c.backgroundLog = c.config.Logger
	if o.Logger == nil { // the application might have no other way to notice
		c.backgroundLog = logqueue.New(o.OutageLogger)
	}
	if d, ok := c.backend.(backend.Diagnoser); ok && o.OutageLogger != nil {
		c.diagnoser, c.stopReports = d, d.ReportOutages(o.OutageLogger)
	}
	c.alertLog = c.config.Logger
	if o.Logger == nil {
		c.alertLog = cmp.Or(o.OutageLogger, c.alertLog)
	}
	if node, ok := c.backend.(Embedded); ok {
		node.OnClusterEnd(c.endSession)
	}
	if caveat := c.capabilities.Caveat; caveat != "" {
		c.alertLog.Warn("mutual exclusion might be weaker than expected", "cause", caveat)
	}
	return c, nil
}

// Capabilities returns the backend's capabilities.
func (c *Client) Capabilities() capability.Set { return c.capabilities }

// AlertLog returns the logger for what a program must see even if it has configured none. It can
// block.
func (c *Client) AlertLog() *slog.Logger { return c.alertLog }

// Now reads the monotonic clock by which the client measures leases.
func (c *Client) Now() time.Duration { return c.now() }

func (c *Client) unsupported(feature string) error {
	return fmt.Errorf("%w: backend %q does not support %s", backend.ErrUnsupported, c.capabilities.Backend, feature)
}

// SessionID returns the ID of the current session, or 0 if none is open.
func (c *Client) SessionID() api.SessionID {
	c.mu.Lock()
	s := c.current
	c.mu.Unlock()
	if s == nil {
		return 0
	}
	return s.currentID()
}

// Close drains the client, and closes its session. See lockapi.Client.Close.
func (c *Client) Close(ctx context.Context) error {
	err := c.running.cancelAndWait(ctx)
	//fault:close-releases-under-work true
	if err == nil {
		return c.closeDrained(ctx)
	}
	c.closeLater.Do(func() {
		go func() {
			<-c.running.drained
			_ = c.closeDrained(context.Background()) // a later Close returns the error
		}()
		c.alertLog.Warn("lockd: the client is not closed yet", "cause", err) // Close is often deferred
	})
	return err
}

// closeDrained ends all grants and closes the session.
func (c *Client) closeDrained(ctx context.Context) error {
	unreported := c.unreported.await(ctx, c.config.TTL)
	if unreported != nil { // Close is often deferred
		c.alertLog.Warn("lockd: a job's result is not recorded, so its slot might run again", "cause", unreported)
	}
	//fault:close-ignores-pending-release skip
	_ = c.awaitAllReleases(ctx) // closing the session releases the rest, but would hide their failures
	unfinished := c.awaitFinishes(ctx)
	c.mu.Lock()
	first := !c.closing
	c.closing = true
	s := c.current
	c.mu.Unlock()
	c.setClosing()
	ctx, cancel := withWithdrawTimeout(ctx) // a deferred Close often gets an ended context, which would send nothing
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
		_, err = s.close(ctx, nil)
		err = c.Explain(cmp.Or(unreported, unfinished, err))
	}
	c.declarations.close()
	c.tasks.Wait() // they all end with the session's context
	if c.config.CloseBackend {
		err = errors.Join(err, c.backend.Close())
	}
	c.err = err
	var flushes sync.WaitGroup // each can wait a second for the same blocked logger
	flushes.Go(c.stopReports)
	if c.backgroundLog != c.config.Logger {
		flushes.Go(func() { logqueue.Flush(c.backgroundLog) })
	}
	logqueue.Flush(c.config.Logger)
	flushes.Wait()
	close(c.closed)
	return c.err
}

// Go runs f in a goroutine that Close waits for; f must return when the session ends. If the client
// is closed, Go does nothing and returns false.
func (c *Client) Go(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closing {
		c.tasks.Go(f)
	}
	return !c.closing
}

// Session returns the open session, opening one if necessary. If ctx ends first, nothing was sent
// for the caller.
func (c *Client) Session(ctx context.Context) (*Session, error) { return c.awaitSession(ctx, false) }

// Connect is Session ahead of the first acquire. A session that it opens accepts commands while it
// is still attaching to its events, so that acquire need not wait for another commit.
func (c *Client) Connect(ctx context.Context) error {
	_, err := c.awaitSession(ctx, true)
	return err
}

func (c *Client) awaitSession(ctx context.Context, byConnect bool) (*Session, error) {
	s, err := c.currentSession(byConnect)
	if err != nil {
		return nil, err
	}
	select {
	case <-s.opened: // fast path: takes no lock on the other channels
		return s, nil
	default:
	}
	select {
	case <-s.opened:
		return s, nil
	case <-s.ctx.Done():
		return s, s.cause()
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", backend.ErrUnavailable, ctx.Err())
	}
}

// currentSession returns the current session, which might not be open yet, or starts a new one.
func (c *Client) currentSession(byConnect bool) (*Session, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing {
		return nil, backend.ErrClosed
	}
	if c.current != nil && c.current.cause() == nil {
		return c.current, nil
	}
	rest := time.Duration(0)
	if last := c.current; last != nil && (byConnect || !last.byConnect) {
		// Limit the rate at which short-lived sessions are replaced. A failed Connect must not
		// delay an acquire, which could time out before it gets the same error.
		rest = min(max(0, c.config.TTL/renewDivisor-(c.now()-last.born)), reopenPauseMax)
	}
	c.current = newSession(c)
	s := c.current
	s.byConnect = byConnect
	c.launch(s, rest)
	return s, nil
}

// withWithdrawTimeout returns a context that ends withdrawTimeout after ctx, with ctx's error as
// its cause. The caller must call cancel.
func withWithdrawTimeout(ctx context.Context) (longer context.Context, cancel func()) {
	longer, end := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		time.AfterFunc(withdrawTimeout, func() { end(ctx.Err()) })
	})
	return longer, func() {
		stop()
		end(nil)
	}
}
