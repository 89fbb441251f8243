package main

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
)

const (
	// outageSign is how long a read must take to suggest an outage. The lease still has over a
	// second left then.
	outageSign = time.Second
	// A session survives only if the revoke completes soon after the outage, so attempts are short.
	revokeTimeout  = 500 * time.Millisecond
	revokeInterval = 50 * time.Millisecond
)

// sufferRevoke has the grant revoked at the end of the next outage, before its client can reach a
// node. The client then finds its session intact, and gets no event. Only the last event that its
// renewals name shows that the grant must stay lost.
func (w *work) sufferRevoke(ctx, running context.Context) error {
	if err := w.observe(ctx); err != nil {
		return err
	}
	for w.isServing(ctx) {
		if !wait.For(running, nil, readInterval) {
			return nil
		}
	}
	w.link.cut()
	defer w.link.restore(false)
	cut := history.HostClock()
	if !w.checks.check(ctx) {
		return nil // a renewal after the interruption might already have reached a node
	}
	if err := w.revoke(ctx); err != nil {
		return err
	}
	w.Cut, w.Revoked = cut, history.HostClock()
	w.checks.check(ctx) // to see the interruption, however soon the client revives the grant
	w.link.restore(true)
	for range stopReads {
		if err := w.observe(ctx); err != nil {
			return err
		}
		if w.link.hasWithheld.Load() {
			w.Unaware = w.Expiry - sessionLife
		}
		time.Sleep(readInterval)
	}
	return nil
}

func (w *work) isServing(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, outageSign)
	defer cancel()
	_, err := w.observer.Inspect(ctx, w.name)
	return err == nil
}

// revoke returns once the service no longer has the grant. It waits out an outage.
func (w *work) revoke(ctx context.Context) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, revokeTimeout)
		_, err := w.operator.ForceRelease(attempt, w.name, 0, api.Token(w.Token))
		cancel()
		if err == nil || errors.Is(err, lockapi.ErrNotHeld) {
			return nil
		}
		if !wait.For(ctx, nil, revokeInterval) {
			return err
		}
	}
}
