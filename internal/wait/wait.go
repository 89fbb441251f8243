// Package wait waits for a time, a change, the end of a context, or a turn. It is for the parts of lockd.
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

// Backoff is the pause after the n-th failure, counted from 0: least, then twice as long each time, up to most. Half of it is random.
func Backoff(n int, least, most time.Duration) time.Duration {
	d := min(least<<min(n, 16), most)
	return d/2 + rand.N(d/2)
}

// Until returns a context that ends with ctx, or when changed is closed. done must be called to
// release it.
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
