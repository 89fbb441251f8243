package feed

import (
	"context"
	"iter"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Watch implements backend.Watcher.Watch.
func (f *Feed) Watch(ctx context.Context, prefix string, after api.Index) iter.Seq2[backend.Events, error] {
	return func(yield func(backend.Events, error) bool) {
		if err := f.watch(ctx, prefix, after, yield); err != nil {
			yield(backend.Events{}, err)
		}
	}
}

// watch returns nil if the consumer stopped, and otherwise the error that ended the watch.
func (f *Feed) watch(
	ctx context.Context, prefix string, after api.Index, yield func(backend.Events, error) bool,
) error {
	changes, err := f.Follow(after)
	if err != nil {
		return err
	}
	buffer := make([]api.Change, 0, readBatch)
	for told := (backend.Events{Index: changes.after}); yield(told, nil); told.Index = changes.after {
		within, cancel := context.WithTimeout(ctx, heartbeat)
		all, err := changes.Next(within, buffer[:0])
		silent := within.Err() != nil && ctx.Err() == nil
		cancel()
		switch {
		case err != nil && !silent:
			return err
		case err != nil && f.isBefore(changes.after): // no node lags this long: the index is from another log
			return backend.ErrCompacted
		}
		told.All = nil // the reader can keep the last batch
		for i := range all {
			c := &all[i]
			if c.Kind.HasParty() && strings.HasPrefix(c.Name, prefix) {
				told.All = append(told.All, *c)
			}
		}
		clear(all) // do not retain the strings
	}
	return nil
}

// isBefore reports whether entry has not been added yet.
func (f *Feed) isBefore(entry api.Index) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.applied < entry
}
