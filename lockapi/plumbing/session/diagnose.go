package session

import (
	"context"
	"errors"
	"fmt"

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
