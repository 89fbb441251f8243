package manager

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// Do acquires the locks as AcquireAll does, calls f, and releases them, even if f panics or ctx has
// ended. If the acquire fails, f is not called, and the error is AcquireAll's. Hold.Token gives f
// each lock's own fencing token. f must not release the hold.
//
// It has the guarantees of lockapi.Mutex.Do, for all the locks. f's context is canceled when any of
// them is lost, or one of their clients is closed, and none is released until f has returned. Do
// returns f's result unchanged if all were valid until then. Otherwise the error matches
// lockapi.ErrLost.
//
// A deadline of ctx applies to both the wait and f.
func (m *Manager) Do(ctx context.Context, names []string, f func(ctx context.Context, hold *Hold) error) error {
	h, err := m.acquire(ctx, names, true)
	if err != nil {
		return err
	}
	return doUnder(ctx, h.grants, func(ctx context.Context) error { return f(ctx, h) })
}

// doUnder calls f inside one lockapi.Grant.Do per grant. Each of those ends its grant, whether or
// not it calls its function.
func doUnder(ctx context.Context, grants []*grant, f func(context.Context) error) (err error) {
	if len(grants) == 0 {
		return f(ctx)
	}
	g, rest := grants[0], grants[1:]
	var (
		returned time.Time // zero if the function was not called
		result   error
	)
	defer func() {
		if returned.IsZero() {
			returned, result = time.Now(), err
			//fault:manager-do-keeps-later-locks skip
			_ = doUnder(ctx, rest, func(context.Context) error { return nil }) // no work was done under them
		}
		cause := context.Cause(g.held)
		if errors.Is(err, lockapi.ErrLost) && !errors.Is(result, lockapi.ErrLost) && !errors.Is(result, context.Canceled) {
			cause = err // it is not another lock's loss, and perhaps only the release has shown it
		}
		g.ended(returned, cause)
	}()
	return g.Do(ctx, func(ctx context.Context, _ lockapi.Token) error {
		defer func() {
			returned = time.Now()
			g.unwatch()
		}()
		result = doUnder(ctx, rest, f)
		return result
	})
}
