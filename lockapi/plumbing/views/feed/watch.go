package feed

import (
	"context"
	"iter"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A watch that has read everything sleeps: it leaves the search for its next event to Add, which
// looks at each change once for all watches.
//
// # Safety
//
// Invariant: a watch has yielded each of its events up to the index that it yields.
//
// Assumptions:
//
//   - A watch falls asleep only at the end of the feed, under the lock that Add takes. Enforced by
//     [watch.read].
//   - Add wakes it, and points it at the entry, before anyone can see an entry that has one of its
//     events. Enforced by [Feed.Add].
//   - A replaced state wakes it, at a change that is gone. Enforced by [Feed.Reset].

// A watch reads the events of one prefix.
type watch struct {
	feed  *Feed
	query backend.WatchQuery
	after api.Index     // its events up to and including this entry have been read
	woken chan struct{} // signals that the fields below have changed
	pause pause         // before the next read

	// Guarded by Feed.mu.
	at       uint64 // number of the next change to examine, unless it is asleep
	asleep   bool   // it is among the feed's sleepers, and has no unread event
	outdated bool   // its reader needs a newer index
}

// Watch implements backend.Watcher.Watch.
func (f *Feed) Watch(ctx context.Context, q backend.WatchQuery) iter.Seq2[backend.Events, error] {
	return func(yield func(backend.Events, error) bool) {
		if err := f.watch(ctx, q, yield); err != nil {
			yield(backend.Events{}, err)
		}
	}
}

// watch returns nil if the consumer stopped, and otherwise the error that ended the watch.
func (f *Feed) watch(ctx context.Context, q backend.WatchQuery, yield func(backend.Events, error) bool) error {
	start, err := f.Follow(q.After)
	if err != nil {
		return err
	}
	w := &watch{feed: f, query: q, at: start.at, after: start.after, woken: make(chan struct{}, 1)}
	w.begin()
	defer w.end()
	beat := time.NewTimer(heartbeat)
	defer beat.Stop()
	for events := []api.Change(nil); yield(backend.Events{Index: w.after, All: events}, nil); {
		beat.Reset(untilHeartbeat(time.Now()))
		if events, err = w.next(ctx, beat.C); err != nil {
			return err
		}
	}
	return nil
}

// untilHeartbeat returns how long a watch may stay silent from now on.
func untilHeartbeat(now time.Time) time.Duration {
	return heartbeat - now.Sub(now.Truncate(heartbeatGrain))
}

// next waits for events. It returns none at a heartbeat, or when the reader needs a newer index.
func (w *watch) next(ctx context.Context, beat <-chan time.Time) ([]api.Change, error) {
	w.pause.take(ctx)
	for beaten := false; ; {
		if events, idle, err := w.read(); !idle || beaten {
			return events, err
		}
		select {
		case <-w.woken:
		case <-beat:
			if w.feed.isBefore(w.after) { // no node lags this long: the index is from another log
				return nil, backend.ErrCompacted
			}
			beaten = true
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// read returns the events among the next changes, which are whole entries. If those are the last,
// the watch falls asleep. idle means that it has, and that there is no reason to yield.
func (w *watch) read() (events []api.Change, idle bool, err error) {
	f := w.feed
	f.watches.Lock()
	defer f.watches.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	outdated := w.outdated
	w.outdated = false
	if !w.asleep {
		if w.at < f.first {
			return nil, false, backend.ErrCompacted
		}
		events = w.search()
		switch {
		case w.at < f.next() || f.closed && events != nil:
			return events, false, nil
		case f.closed:
			return nil, false, backend.ErrClosed
		}
		f.sleepers.add(w)
		if events != nil {
			w.pause = f.nextPause()
		}
	}
	//fault:watch-index-stands-still skip
	w.after = max(w.after, f.applied)
	return events, events == nil && !outdated, nil
}

// search advances by about readBatch changes, and returns the events among them. Feed.mu is held.
func (w *watch) search() (events []api.Change) {
	f := w.feed
	known := w.after // the reader might come from a node that was ahead of this one
	for enough, last := w.at+readBatch, api.Index(0); w.at < f.next(); w.at++ {
		c := f.change(w.at)
		if w.at >= enough && c.Index != last {
			break
		}
		last = c.Index
		w.after = max(known, last)
		if last > known && isEvent(c.Kind, w.query.Stores) && strings.HasPrefix(c.Name, w.query.Prefix) {
			events = append(events, c)
		}
	}
	return events
}

// isEvent reports whether a watch yields changes of a kind.
func isEvent(kind api.ChangeKind, stores bool) bool {
	return kind.HasParty() || stores && kind == api.ChangeStored
}

func (w *watch) begin() {
	w.feed.mu.Lock()
	defer w.feed.mu.Unlock()
	w.feed.open++
}

func (w *watch) end() {
	w.feed.mu.Lock()
	defer w.feed.mu.Unlock()
	w.feed.open--
	if w.asleep {
		w.feed.sleepers.remove(w)
	}
}

// isBefore reports whether entry has not been added yet.
func (f *Feed) isBefore(entry api.Index) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.applied < entry
}
