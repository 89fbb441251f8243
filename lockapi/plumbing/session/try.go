package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// refusalInterval is how often a try without a response looks at the connections.
	refusalInterval = time.Second
	// refusalsMax is how many times in a row it must find all refused. A node restarts sooner.
	refusalsMax = 3
)

var errRefused = errors.New("every node refuses connections")

// A dialer is a backend that connects to nodes.
type dialer interface {
	backend.Diagnoser
	Reach(context.Context) error
}

// A refusal is a dialer's diagnosis.
type refusal interface {
	error
	Refused() bool
}

// try is acquireInSessions for a caller that would rather go on without the lock. It outlasts
// an election, but not a cluster in which no node runs.
func (c *Client) try(ctx context.Context, q *Request, queued *bool) (*Grant, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	overdue := time.AfterFunc(refusalInterval, func() {
		if c.awaitRefusals(ctx) {
			cancel(errRefused)
		}
	})
	defer overdue.Stop()
	g, err := c.acquireInSessions(ctx, q, false, queued)
	switch {
	case !errors.Is(err, context.Canceled) || !errors.Is(context.Cause(ctx), errRefused):
		return g, err
	case errors.Is(err, backend.ErrUnknown):
		return nil, fmt.Errorf("%w: %w", backend.ErrUnknown, errRefused)
	}
	return nil, fmt.Errorf("%w: %w", backend.ErrUnavailable, errRefused)
}

// awaitRefusals returns true once all nodes have kept refusing connections, or false if ctx ends.
func (c *Client) awaitRefusals(ctx context.Context) bool {
	for refusals := 0; ; {
		refusals++
		if why, is := errors.AsType[refusal](c.dialer.Diagnose()); !is || !why.Refused() {
			refusals = 0
		}
		if refusals == refusalsMax {
			return true
		}
		if !wait.For(ctx, nil, refusalInterval) {
			return false
		}
	}
}
