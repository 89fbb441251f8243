package backend

import (
	"context"
	"sync"
	"sync/atomic"
)

// Ends returns two channels, the second of which can be nil; ctx has ended once either is closed.
// The client's contexts end with the caller's context or with the session. A backend that selects
// on both channels saves the client from merging them, which costs more than the rest of a call.
func Ends(ctx context.Context) (first, second <-chan struct{}) {
	if j, ok := ctx.(*joinedContext); ok {
		return j.Context.Done(), j.session.Done()
	}
	return ctx.Done(), nil
}

// A joinedContext ends with the caller's context or with the session. Its values and deadline are
// the caller's.
type joinedContext struct {
	context.Context
	session  context.Context
	released atomic.Bool

	once   sync.Once // initializes the fields below, which only Done needs
	done   <-chan struct{}
	cancel func()
}

// closedChannel is the Done channel of a context that was released before Done was called.
var closedChannel = func() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Join returns a context that ends with ctx or with session: see Ends. The caller must call
// release.
func Join(ctx, session context.Context) (joined context.Context, release func()) {
	if ctx.Done() == nil {
		return session, func() {}
	}
	j := &joinedContext{Context: ctx, session: session}
	return j, j.release
}

// Done merges both contexts.
func (j *joinedContext) Done() <-chan struct{} {
	j.once.Do(func() {
		merged, cancel := context.WithCancel(j.Context)
		stop := context.AfterFunc(j.session, cancel)
		j.done, j.cancel = merged.Done(), func() {
			stop()
			cancel()
		}
	})
	return j.done
}

// Err implements context.Context.
func (j *joinedContext) Err() error {
	if err := j.Context.Err(); err != nil {
		return err
	}
	if j.released.Load() {
		return context.Canceled
	}
	return j.session.Err()
}

func (j *joinedContext) release() {
	j.released.Store(true)
	j.once.Do(func() { j.done = closedChannel })
	if j.cancel != nil {
		j.cancel()
	}
}
