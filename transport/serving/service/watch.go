package service

import (
	"context"
	"fmt"
	"iter"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// Watch runs the backend's Watch for a client of any protocol, for as long as the client has the
// action's rights on every name with the prefix. The error is backend.ErrOverloaded if its identity
// has too many watches, and backend.ErrUnavailable when the node is stopping, in which case the
// client can resume on another node.
func (s *Service) Watch(
	ctx context.Context, who *access.Caller, action string, q backend.WatchQuery,
) iter.Seq2[backend.Events, error] {
	return func(yield func(backend.Events, error) bool) {
		if err := s.watch(ctx, who, action, q, yield); err != nil {
			yield(backend.Events{}, err)
		}
	}
}

// watch returns the error that ended the watch, or nil if the caller stopped iterating.
func (s *Service) watch(
	ctx context.Context, who *access.Caller, action string, q backend.WatchQuery,
	yield func(backend.Events, error) bool,
) error {
	if err := who.CheckPrefix(action, q.Prefix); err != nil {
		return err
	}
	switch {
	case s.node.Watcher == nil:
		return fmt.Errorf("%w: this backend does not support watches", backend.ErrUnsupported)
	case !api.ValidText(q.Prefix, api.NameSizeMax):
		return fmt.Errorf("%w (%s)", backend.ErrInvalid, api.LimitName)
	}
	free, err := s.Take(who, usage.Followers, 1, usage.Urgent)
	if err != nil {
		return err
	}
	defer free()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	defer context.AfterFunc(s.ctx, func() { end(fmt.Errorf("%w: the node is shutting down", backend.ErrUnavailable)) })()
	for events, err := range s.node.Watcher.Watch(ctx, q) {
		if err == nil {
			err = who.CheckPrefix(action, q.Prefix) // the policy may have changed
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
