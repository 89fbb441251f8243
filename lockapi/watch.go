package lockapi

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Watch yields what happens to the locks whose names begin with a prefix, also to those of others, in order, until ctx ends or the loop does. It begins
// with what comes next; or after an earlier Events.Index, also that of another client.
//
//	for events, err := range client.Watch(ctx, "jobs/", last) {
//		if err != nil {
//			return err
//		}
//		for _, e := range events.All {
//			fmt.Println(e.Name, e.Kind, e.Label)
//		}
//		last = events.Index
//	}
//
// The first pair has no event, and says that the watch has begun: what is read with Inspect from then on misses nothing. If a node fails, the watch
// continues at another one, without a gap or a repeat.
//
// The last pair has the error that ended the watch. ErrTooLate: the service does not have the next events any more, since it keeps a limited number: read
// the locks, and watch from now on. ErrUnsupported: the backend lacks Capabilities.Events. ErrForbidden: the client may not read all names with the
// prefix. ErrClosed, ErrInvalid, or that of ctx.
func (c *Client) Watch(ctx context.Context, prefix string, after fsm.Index) iter.Seq2[backend.Events, error] {
	return func(yield func(backend.Events, error) bool) {
		if err := c.watch(ctx, prefix, after, yield); err != nil {
			yield(backend.Events{}, wrapError("watch", prefix, err))
		}
	}
}

// watch returns nil if the loop has ended, or the error that ended the watch.
func (c *Client) watch(ctx context.Context, prefix string, after fsm.Index, yield func(backend.Events, error) bool) error {
	b, ok := c.backend.(backend.Watcher)
	switch {
	case !ok || !c.capabilities.Events:
		return fmt.Errorf("%w: the backend %q does not tell what happens", ErrUnsupported, c.capabilities.Backend)
	case !fsm.ValidText(prefix, fsm.NameSizeMax):
		return fmt.Errorf("%w (%s)", ErrInvalid, fsm.LimitName)
	}
	for n := 0; ; n++ {
		var failed error
		for events, err := range b.Watch(ctx, prefix, after) {
			if failed = err; err != nil {
				break
			}
			n, after = 0, events.Index
			if !yield(events, nil) {
				return nil
			}
		}
		if !errors.Is(failed, ErrUnavailable) || errors.Is(failed, ErrClosed) || ctx.Err() != nil {
			return failed
		}
		if !wait.For(ctx, nil, backend.PauseAfter(failed, n)) {
			return context.Cause(ctx)
		}
	}
}
