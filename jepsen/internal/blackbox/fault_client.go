package blackbox

import (
	"context"
	"errors"
	"fmt"
	"time"
)

var (
	errNoHolder = errors.New("no client held the lock")
	errNoPause  = errors.New("this system cannot pause a process")
)

// A holderFault acts on a client between a read and its write, in that client's goroutine.
type holderFault func(c *client, ctx context.Context, h *hold) error

func onHolder(f holderFault) func(*run, context.Context, injection) error {
	return func(r *run, ctx context.Context, _ injection) error {
		outcome := make(chan error, 1)
		select {
		case r.interrupts <- func(c *client, h *hold) { outcome <- f(c, ctx, h) }:
			return <-outcome
		case <-time.After(StallTimeout):
			return errNoHolder
		case <-ctx.Done():
			return nil
		}
	}
}

// pause stops the adapter, and with it this application. The pause ends once a successor is at
// work, or if there is none, after three TTLs.
func (c *client) pause(ctx context.Context, h *hold) error {
	r := c.trial
	since := r.now()
	switch err := c.process.Pause(); {
	case errors.Is(err, errors.ErrUnsupported):
		return errNoPause
	case err != nil:
		return fmt.Errorf("%w: client %d could not be paused: %w", errUntested, c.number, err)
	}
	r.update(func() { h.paused = true })
	r.note("client %d is paused during an update", c.number)
	r.await(ctx, 3*r.TTL, func() bool { return r.record.workedSince(since) > 0 })
	r.note("client %d resumes", c.number)
	if err := c.process.Resume(); err != nil {
		return fmt.Errorf("%w: client %d died before it could resume: %w", errUntested, c.number, err)
	}
	return nil
}

// kill kills the adapter, and with it this application.
func (c *client) kill(_ context.Context, h *hold) error {
	c.trial.note("client %d is killed during an update", c.number)
	c.trial.end(h, killed) // first, because the death might free the lock immediately
	c.stop()
	return nil
}

// holder waits for a client to hold the lock.
func (r *run) holder(ctx context.Context) (*client, error) {
	var h *hold
	if !r.await(ctx, StallTimeout, func() bool { h = r.record.current(); return h != nil }) {
		return nil, errNoHolder
	}
	return r.clients[h.Client-1], nil
}

// awaitClients waits until all clients contend for the lock: one without rivals proves nothing.
// It returns one that does not, or nil.
func (r *run) awaitClients(ctx context.Context) *client {
	for _, c := range r.clients {
		if !r.await(ctx, StallTimeout, func() bool { return c.contending }) {
			return c
		}
	}
	return nil
}
