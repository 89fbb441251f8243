// Package wait provides small blocking primitives: interruptible sleeps, backoff, fair queues and a
// goroutine pool.
package wait

import (
	"context"
	"math/rand/v2"
	"time"
)

// For waits for d, or until changed is closed or ctx ends. It returns false if ctx has ended.
func For(ctx context.Context, changed <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-changed:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Backoff returns the delay after failure n, counted from 0. It starts at least and doubles up to
// most; half of it is jitter.
func Backoff(n int, least, most time.Duration) time.Duration {
	d := min(least<<min(n, 16), most)
	return d/2 + rand.N(d/2)
}

// Until returns a context that ends with ctx or when changed is closed. The caller must call done.
func Until(ctx context.Context, changed <-chan struct{}) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancel(ctx)
	over := make(chan struct{})
	go func() {
		defer close(over)
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(); <-over }
}
