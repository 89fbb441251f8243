package feed

import (
	"context"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Follower reads changes in order. It is not safe for concurrent use.
type Follower struct {
	feed  *Feed
	at    uint64    // number of the next change to read
	after api.Index // changes up to and including this entry are skipped
}

// Follow returns a Follower for the changes after the given entry, or from now on if that is 0. The
// error is backend.ErrCompacted if some of them have been discarded, or backend.ErrClosed.
func (f *Feed) Follow(after api.Index) (*Follower, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.closed:
		return nil, backend.ErrClosed
	case after == 0:
		after = f.applied
	case after < f.after:
		return nil, &backend.CompactedError{Oldest: f.after}
	}
	return &Follower{feed: f, at: f.since(after), after: after}, nil
}

// Oldest returns the lowest entry after which Follow can start. A log's first entry has no changes.
func (f *Feed) Oldest() api.Index {
	f.mu.Lock()
	defer f.mu.Unlock()
	return max(f.after, 1)
}

// Next waits for changes and appends them to dst. It appends only whole entries, so that a reader
// can continue after the last Index: at least one, and more as far as they fit into dst. The error
// is backend.ErrCompacted if unread changes were discarded because the follower fell behind or the
// state was replaced, backend.ErrClosed if the feed is closed, or ctx's cause.
func (r *Follower) Next(ctx context.Context, dst []api.Change) ([]api.Change, error) {
	for {
		all, changed, err := r.read(dst)
		if changed == nil {
			return all, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return dst, context.Cause(ctx)
		}
	}
}

// read appends the available changes. If there are none, it returns a channel that is closed when
// there might be.
func (r *Follower) read(dst []api.Change) ([]api.Change, <-chan struct{}, error) {
	f := r.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.at < f.first {
		return dst, nil, backend.ErrCompacted
	}
	end := f.next()
	// The reader might come from a node that was ahead of this one.
	for r.at < end && f.entry(r.at) <= r.after {
		r.at++
	}
	switch {
	case r.at < end:
	case f.closed:
		return dst, nil, backend.ErrClosed
	default:
		if f.changed == nil {
			f.changed = make(chan struct{})
		}
		return dst, f.changed, nil
	}
	for first := true; r.at < end; first = false {
		index, next := f.entry(r.at), r.at+1
		for next < end && f.entry(next) == index {
			next++
		}
		if !first && next-r.at > uint64(cap(dst)-len(dst)) {
			break
		}
		for ; r.at < next; r.at++ {
			dst = append(dst, f.change(r.at))
		}
		r.after = index
	}
	return dst, nil, nil
}

// Close detaches the follower from the feed. From then on, Next returns backend.ErrClosed.
func (r *Follower) Close() { r.feed = &Feed{closed: true} }
