package service

import (
	"context"
	"fmt"
	"iter"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/access"
	"github.com/lockd-io/lockd/transport/usage"
)

// Watch is that of the backend (backend.Watcher), for a client of any protocol: as long as it has the rights
// that the action needs on all names with the prefix. The error is backend.ErrOverloaded if its identity has
// as many as it may, and backend.ErrUnavailable when the node is about to stop: another one goes on.
func (s *Service) Watch(ctx context.Context, who *access.Caller, action, prefix string, after fsm.Index) iter.Seq2[backend.Events, error] {
	return func(yield func(backend.Events, error) bool) {
		if err := s.watch(ctx, who, action, prefix, after, yield); err != nil {
			yield(backend.Events{}, err)
		}
	}
}

// watch returns nil if the loop has ended, or the error that ended the watch.
func (s *Service) watch(ctx context.Context, who *access.Caller, action, prefix string, after fsm.Index, yield func(backend.Events, error) bool) error {
	if err := who.CheckPrefix(action, prefix); err != nil {
		return err
	}
	b, ok := s.backend.(backend.Watcher)
	switch {
	case !ok:
		return fmt.Errorf("%w: this backend does not tell what happens", backend.ErrUnsupported)
	case !fsm.ValidText(prefix, fsm.NameSizeMax):
		return fmt.Errorf("%w (%s)", backend.ErrInvalid, fsm.LimitName)
	}
	free, err := s.Take(who, usage.Followers, 1, usage.Urgent)
	if err != nil {
		return err
	}
	defer free()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	defer context.AfterFunc(s.ctx, func() { end(fmt.Errorf("%w: the node is about to stop", backend.ErrUnavailable)) })()
	for events, err := range b.Watch(ctx, prefix, after) {
		if err == nil {
			err = who.CheckPrefix(action, prefix) // the policy may have changed
		}
		if err != nil {
			return err
		}
		if !yield(events, nil) {
			return nil
		}
	}
	return nil
}
