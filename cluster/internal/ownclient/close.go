// Package ownclient closes the client that a server or a fleet's replica gives its program.
package ownclient

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// CloseTimeout is the least time in which the application's functions must return.
const CloseTimeout = 5 * time.Second

// Close closes the client, and then calls closeBackend. If the error is lockapi.ErrStillRunning,
// both happen in the background, because the client must renew its locks until their work ends.
//
// The client gets CloseTimeout, or until reserve before ctx's deadline if that is longer. Without a
// leader, it would otherwise use up the node's time. health is that node's.
func Close(
	ctx context.Context, c *lockapi.Client, reserve time.Duration,
	health func() error, closeBackend func(context.Context) error,
) error {
	limit := CloseTimeout
	if deadline, has := ctx.Deadline(); has {
		limit = max(limit, time.Until(deadline)-reserve)
	}
	closing, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := c.Close(closing)
	//fault:leave-ends-renewals false
	if errors.Is(err, lockapi.ErrStillRunning) {
		go closeLater(c, closeBackend)
		return err
	}
	if (errors.Is(err, lockapi.ErrUnknown) || errors.Is(err, lockapi.ErrClosed)) && health() != nil {
		err = nil // when all members stop, the last has no quorum to close its session, which expires
	}
	return errors.Join(err, closeBackend(ctx))
}

// closeLater calls closeBackend once the client has closed itself.
func closeLater(c *lockapi.Client, closeBackend func(context.Context) error) {
	for err := lockapi.ErrStillRunning; errors.Is(err, lockapi.ErrStillRunning); {
		err = c.Close(context.Background())
	}
	_ = closeBackend(context.Background()) // the caller has returned
}
