package session

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An externalStore is a backend that keeps its locks in another service, and remembers why requests
// to it fail. Its methods may be called with Session.mu held. See package trouble.
type externalStore interface {
	Diagnose() error
	Stalled(name string) error
}

// Explain adds to the error of a call without a response why it got none: the backend's diagnosis,
// or the refusal that the client was retrying.
func (c *Client) Explain(err error) error {
	if err == nil {
		return nil
	}
	if c.diagnoser != nil {
		err = backend.Explain(c.diagnoser, err)
	}
	return c.nameRefusal(err)
}

// Explain is Client.Explain for the grant's client.
func (g *Grant) Explain(err error) error { return g.session.client.Explain(err) }

// expiryError returns the cause of grants whose local lease has run out.
func (c *Client) expiryError() error {
	err := fmt.Errorf("%w: the session was not renewed in time", backend.ErrLost)
	if c.store == nil {
		return err
	}
	if why := c.store.Diagnose(); why != nil {
		return fmt.Errorf("%w: %w", err, why)
	}
	return err
}

// checkStalled turns the ErrNotAcquired of a wait that has ended into ErrUnavailable, if the store
// was unable to hand the lock over. There might be no holder to which the application could leave
// its work.
func (c *Client) checkStalled(specs []api.LockSpec, err error) error {
	if c.store == nil || !errors.Is(err, backend.ErrNotAcquired) {
		return err
	}
	ended := context.DeadlineExceeded
	if errors.Is(err, context.Canceled) {
		ended = context.Canceled
	}
	if !errors.Is(err, ended) {
		return err
	}
	for i := range specs {
		if why := c.store.Stalled(specs[i].Name); why != nil {
			return fmt.Errorf("%w: %w: %w", stalledError{}, ended, why)
		}
	}
	return err
}

type stalledError struct{}

func (stalledError) Error() string {
	return "unavailable: the lock was not acquired, and might be free"
}

func (stalledError) Is(target error) bool { return target == backend.ErrUnavailable }

// A node that refuses a request is not down, so no outage is logged. And the caller's context
// usually ends during a pause, a later attempt or the opening of a session, none of which has the
// reason. So the client remembers what it retries.

const (
	// refusalLogAfter is how long a call retries before that is logged. It hides an election.
	refusalLogAfter = 2 * time.Second
	// refusalLogInterval is how often a client logs that.
	refusalLogInterval = time.Minute
	// refusalAgeMax is how long a refusal can explain an error. It exceeds the longest pause.
	refusalAgeMax = 20 * time.Second
)

// refusals remembers the latest failure that one of a client's calls has retried.
type refusals struct {
	mu     sync.Mutex // guards the fields below
	latest error      // nil once a call that was refused has had a response
	at     time.Duration
	logged time.Time
}

// A retrier belongs to one call. Its zero value has had no failure.
type retrier struct {
	hasFailed bool
	since     time.Duration
}

// retrying records a failure that the call is about to retry.
func (r *retrier) retrying(c *Client, err error) {
	now := c.now()
	if !r.hasFailed {
		r.hasFailed, r.since = true, now
	}
	isDue := now-r.since >= refusalLogAfter && !c.hasOutage()
	all := &c.refusals
	all.mu.Lock()
	all.latest, all.at = err, now
	isDue = isDue && (all.logged.IsZero() || time.Since(all.logged) >= refusalLogInterval)
	if isDue {
		all.logged = time.Now()
	}
	all.mu.Unlock()
	//fault:retry-is-silent false
	if isDue {
		c.backgroundLog.Warn("lockd: still retrying a request", "cause", err.Error())
	}
}

// end records that the call has had a response.
func (r *retrier) end(c *Client) {
	if r.hasFailed {
		r.hasFailed = false
		c.refusals.mu.Lock()
		defer c.refusals.mu.Unlock()
		c.refusals.latest = nil
	}
}

// hasOutage reports whether the backend itself logs and explains why it does not respond.
func (c *Client) hasOutage() bool {
	d, ok := c.backend.(backend.Diagnoser)
	return ok && d.Diagnose() != nil
}

// nameRefusal adds the latest refusal to the error of a call whose context has ended without a
// response. The result matches only what err matches.
func (c *Client) nameRefusal(err error) error {
	isUnanswered := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
	if !isUnanswered || errors.Is(err, backend.ErrNotAcquired) {
		return err
	}
	c.refusals.mu.Lock()
	latest, at := c.refusals.latest, c.refusals.at
	c.refusals.mu.Unlock()
	if latest == nil || c.now()-at > refusalAgeMax || strings.Contains(err.Error(), latest.Error()) || c.hasOutage() {
		return err
	}
	return fmt.Errorf("%w; the client was retrying after: %s", err, latest.Error())
}
