package session

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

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
