package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
)

// A ticket's locks outlive every session, so whatever ends the ticket must do that too. A finish is
// sent in one session after another, whether or not a caller waits for it. It follows a success
// whose release has failed, a detach that could not be withdrawn, a failed enqueue, and
// Client.Discard.

// errNotFreed means that the client was closed before the service confirmed the end of a ticket.
var errNotFreed = errors.New("the lock might stay held for its ticket")

// finishes is what Close must know about tickets.
type finishes struct {
	mu       sync.Mutex // guards the fields below
	all      map[string]*pendingFinish
	expected map[*ticket.Ticket]chan struct{} // see expect
	refusal  error                            // of the first finish that no program has asked for
}

// expect makes Close wait until end is called, because the ticket's enqueue might still fail.
func (f *finishes) expect(t *ticket.Ticket) (end func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.expected == nil {
		f.expected = make(map[*ticket.Ticket]chan struct{})
	}
	f.expected[t] = make(chan struct{})
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		close(f.expected[t])
		delete(f.expected, t)
	}
}

// A pendingFinish ends one ticket.
type pendingFinish struct {
	ticket *ticket.Ticket
	done   chan struct{}
	err    error // read only after done
}

// Discard ends a ticket. See lockapi.Client.Discard.
func (c *Client) Discard(ctx context.Context, t *ticket.Ticket) error {
	if err := c.checkDetaches(); err != nil {
		return err
	}
	return c.startFinish(t, true).await(ctx)
}

// finish ends a ticket that the client is responsible for, in the background.
func (c *Client) finish(t *ticket.Ticket) *pendingFinish { return c.startFinish(t, false) }

// startFinish begins a finish, or returns the one that is in progress for the ticket.
func (c *Client) startFinish(t *ticket.Ticket, isDiscard bool) *pendingFinish {
	all, text := &c.finishes, t.Text()
	all.mu.Lock()
	defer all.mu.Unlock()
	if f := all.all[text]; f != nil {
		return f
	}
	f := &pendingFinish{ticket: t, done: make(chan struct{})}
	isStarted := c.Go(func() {
		f.err = c.sendFinish(t)
		isRefused := f.err != nil && !errors.Is(f.err, backend.ErrClosed) // Close has reported the other
		if isRefused {
			c.backgroundLog.Warn("lockd: cannot end a ticket, so its lock stays held", "name", t.Specs[0].Name, "cause", f.err)
		}
		all.mu.Lock()
		defer all.mu.Unlock()
		if isRefused && !isDiscard {
			all.refusal = cmp.Or(all.refusal, f.err)
		}
		delete(all.all, text)
		close(f.done)
	})
	if !isStarted {
		f.err = backend.ErrClosed
		close(f.done)
		return f
	}
	if all.all == nil {
		all.all = make(map[string]*pendingFinish)
	}
	all.all[text] = f
	return f
}

// await returns the result of the finish, or ErrUnknown if ctx ends first.
func (f *pendingFinish) await(ctx context.Context) error {
	select {
	case <-f.done:
		return f.err
	case <-ctx.Done():
		return fmt.Errorf("%w; the client keeps trying: %w", backend.ErrUnknown, ctx.Err())
	}
}

// sendFinish returns once the ticket has ended, the service has refused that, or the client is
// closed.
func (c *Client) sendFinish(t *ticket.Ticket) error {
	for n := 0; ; n++ {
		s, err := c.Session(context.Background())
		if err == nil {
			err = s.finishTicket(t)
		}
		switch {
		case err == nil, errors.Is(err, backend.ErrNotHeld):
			return nil
		case errors.Is(err, backend.ErrNotAcquired), errors.Is(err, backend.ErrLimit): // its old session can count
			wait.For(c.untilClosing, nil, backend.PauseAfter(err, n))
		case !errors.Is(err, backend.ErrSessionGone):
			return err
		}
	}
}

// finishTicket makes one attempt. The error is ErrNotAcquired if it must be repeated later.
func (s *Session) finishTicket(t *ticket.Ticket) error {
	r, err := s.call(t.Command(api.OpFinish))
	if r.Status != api.StatusLevel || t.Stage != 0 {
		return err
	}
	// Below api.LevelParks, only a worker can end a ticket.
	r, err = s.call(api.Command{Op: api.OpAcquire, Resume: true, Specs: t.Specs, HoldKey: t.Key, Owner: admin.OwnerPrefix})
	if err != nil {
		return err
	}
	if r, err = s.complete(&api.Command{Op: api.OpRelease, Grant: r.Grant, Frees: true}, 0); err != nil {
		return err
	}
	if r.Status != api.StatusOK {
		return backend.ErrNotAcquired
	}
	return nil
}

// call sends a command that never waits in a queue, and returns the error of its status.
func (s *Session) call(c api.Command) (api.Result, error) {
	r, _, err := s.command(context.Background(), &c, Urgent, retryUnavailable, func() {})
	if err != nil {
		return api.Result{}, err
	}
	return r, backend.ErrorOf(r)
}

// awaitFinishes waits until no ticket is left to this client: see awaitOnClose. It logs each one
// that is, because Close is often deferred.
func (c *Client) awaitFinishes(ctx context.Context) error {
	var cause error
	//fault:close-drops-finish false
	if len(c.unfinished()) > 0 {
		cause = c.awaitUnfinished(ctx)
	}
	c.finishes.mu.Lock()
	defer c.finishes.mu.Unlock()
	if cause = cmp.Or(cause, c.finishes.refusal); cause == nil {
		return nil
	}
	return fmt.Errorf("%w: %w: %w", errNotFreed, backend.ErrUnknown, cause)
}

func (c *Client) awaitUnfinished(ctx context.Context) error {
	done, stop := make(chan struct{}), make(chan struct{})
	defer close(stop)
	go func() {
		for left := c.unfinished(); len(left) > 0; left = c.unfinished() {
			select {
			case <-left[0].done:
			case <-stop:
				return
			}
		}
		close(done)
	}()
	cause := awaitOnClose(ctx, done, c.config.TTL)
	left := c.unfinished()
	for _, u := range left {
		c.alertLog.Warn("lockd: closing before a ticket has ended, so its lock might stay held", "name", u.name)
	}
	if len(left) == 0 {
		return nil
	}
	return cause
}

// An unfinishedTicket has a release, an enqueue or a finish in progress.
type unfinishedTicket struct {
	name string // of its first lock
	done <-chan struct{}
}

// unfinished reads the releases first, because one that fails starts a finish before it ends.
func (c *Client) unfinished() (all []unfinishedTicket) {
	c.mu.Lock()
	s := c.current
	c.mu.Unlock()
	if s != nil {
		s.mu.Lock()
		for _, g := range s.pendingReleases {
			if g.release.frees {
				all = append(all, unfinishedTicket{g.spec.Name, g.release.await()})
			}
		}
		s.mu.Unlock()
	}
	c.finishes.mu.Lock()
	defer c.finishes.mu.Unlock()
	for t, done := range c.finishes.expected {
		all = append(all, unfinishedTicket{t.Specs[0].Name, done})
	}
	for _, f := range c.finishes.all {
		all = append(all, unfinishedTicket{f.ticket.Specs[0].Name, f.done})
	}
	return all
}
