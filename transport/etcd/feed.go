package etcd

import (
	"context"
	"errors"
	"sync"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport/serving"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

// A feed notifies watches of new changes in the node's history. It does not carry the changes: a
// watch's owner reads them from the history when it can send them. A client that does not read its
// messages therefore costs no memory, and catches up in the same way as a watch that starts in the
// past.
//
// One goroutine follows the history while there are watches.
type feed struct {
	node     serving.Keyspace
	canceled context.Context // already canceled, for non-blocking reads
	panics   *contain.Panics // the feed handles every client's changes

	mu    sync.Mutex         // guards the fields below and the watches; not held while waiting
	at    keyspace.Revision  // watches have been notified up to this revision
	idle  idleWatches        // all other watches are queued or being read
	count int                // total number of watches
	stop  context.CancelFunc // stops the goroutine; nil if none is running
	err   error              // why there will be no more changes
}

func newFeed(node serving.Keyspace) *feed {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	return &feed{node: node, canceled: ended, panics: contain.New(nil), idle: newIdleWatches()}
}

// add starts a watch at revision from. A watch that was taken and then removed can be added again.
func (f *feed) add(w *watch, from keyspace.Revision) {
	f.mu.Lock()
	defer f.mu.Unlock()
	w.next, w.removed = from, false
	f.count++
	if f.stop == nil && f.err == nil {
		f.at = f.node.KeyspaceRevision()
		ctx, stop := context.WithCancel(context.Background())
		f.stop = stop
		go f.follow(ctx)
	}
	f.settle(w)
}

// settle makes a watch idle, or queues it if it might already have changes.
func (f *feed) settle(w *watch) {
	if w.next <= f.at || f.err != nil {
		w.enqueue()
	} else {
		f.idle.add(w)
	}
}

func (f *feed) remove(w *watch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if w.idle != nil {
		f.idle.remove(w)
	}
	w.removed = true
	f.count--
	if f.count == 0 && f.stop != nil {
		f.stop()
		f.stop = nil
	}
}

// follow reads changes until ctx is done.
func (f *feed) follow(ctx context.Context) {
	f.mu.Lock()
	from := f.at + 1
	f.mu.Unlock()
	var events []*keyspace.Event
	for {
		var err error
		events, err = f.node.KeyspaceEvents(ctx, from, events[:0])
		from = f.deliver(ctx, events, err)
		if from == 0 {
			return
		}
		clear(events)
	}
}

// deliver notifies the watches of the events read, and returns the next revision to read, or 0 to
// stop.
func (f *feed) deliver(ctx context.Context, events []*keyspace.Event, err error) (next keyspace.Revision) {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.panics.Contain(protocol, func() { // one client must not end other clients' watches
		f.missed()
		next = f.at + 1
	})
	if ctx.Err() != nil {
		return 0
	}
	if err != nil {
		f.missed()
	}
	if err != nil && !errors.Is(err, keyspace.ErrCompacted) { // the node has stopped
		f.err, f.stop = err, nil
		return 0
	}
	f.notify(events)
	return f.at + 1
}

// notify wakes the watches that the events affect. A woken watch is not idle again until its reader
// has read the history, so a client with many watches on the same keys delays other clients no more
// often than it reads. Watches that start at a future revision are woken too, and find nothing.
func (f *feed) notify(events []*keyspace.Event) {
	notified := f.at
	for _, e := range events {
		if e.Revision <= notified {
			continue
		}
		f.at = e.Revision
		for _, i := range f.idle.of(e.Key()) {
			f.wake(i, e.Revision)
		}
	}
}

// wake notifies an interval's watches that there might be changes starting at revision from.
func (f *feed) wake(i *interest, from keyspace.Revision) {
	f.idle.removeAll(i)
	for w := range i.watches {
		w.next, w.idle = max(w.next, from), nil
		w.enqueue()
	}
}

// missed wakes all watches after a gap in the history.
func (f *feed) missed() {
	for _, i := range f.idle.keys {
		f.wake(i, f.at+1)
	}
	for f.idle.ranges != nil {
		f.wake(f.idle.ranges, f.at+1)
	}
	f.at = f.node.KeyspaceRevision()
}

// advance notifies the watches of all changes up to the revision that it returns, which is the
// current one unless some changes are unreadable.
func (f *feed) advance() keyspace.Revision {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.node.KeyspaceRevision()
	for f.count > 0 && f.err == nil {
		events, err := f.node.KeyspaceEvents(f.canceled, f.at+1, nil)
		if errors.Is(err, context.Canceled) {
			break // no more events
		}
		if err != nil {
			return f.at // follow will handle the error
		}
		f.notify(events)
	}
	return now
}

// A watch follows the changes to an interval of keys. Only its reader's goroutine passes it to the
// feed.
type watch struct {
	keyspace.Interval
	id     int64 // unique per reader
	reader *reader

	// next is the first revision that has been neither read nor ruled out. The feed changes it only
	// while the watch is idle.
	next    keyspace.Revision
	idle    *interest // nil while the watch is in reader.ready, or taken but not yet read
	removed bool
}

// A reader is a goroutine that owns watches.
type reader struct {
	ready []*watch // watches with something to read
	// wake is signaled when ready is not empty.
	wake chan struct{}
	// events is a reusable buffer.
	events []*keyspace.Event
}

func newReader() *reader { return &reader{wake: make(chan struct{}, 1)} }

// enqueue marks a watch as ready and wakes its reader.
func (w *watch) enqueue() {
	w.reader.ready = append(w.reader.ready, w)
	w.reader.signal()
}

func (r *reader) signal() { wait.Wake(r.wake) }

// take returns a watch that might have something to read, or nil.
func (f *feed) take(r *reader) *watch {
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(r.ready) > 0 {
		w := r.ready[0]
		r.ready = r.ready[1:]
		if len(r.ready) > 0 {
			r.signal()
		}
		if !w.removed {
			return w
		}
	}
	r.ready = nil
	return nil
}

// read returns the next changes for a taken watch: about sizeMax bytes at most, but never a partial
// revision. If there are more, the watch becomes ready again. The result is valid until the
// reader's next read.
func (f *feed) read(w *watch, sizeMax int) ([]*keyspace.Event, error) {
	f.mu.Lock()
	from, last := w.next, f.at
	f.mu.Unlock()
	events, err := f.node.KeyspaceEvents(f.canceled, from, w.reader.events[:0])
	if err != nil && !errors.Is(err, context.Canceled) {
		return nil, err
	}
	found, size := events[:0], 0
	for _, e := range events {
		if size >= sizeMax && e.Order == 0 {
			break
		}
		last = e.Revision
		if w.Has(e.Key()) {
			found = append(found, e)
			size += len(e.Key()) + eventOverhead
			if e.Pair != nil {
				size += len(e.Pair.Value)
			}
		}
	}
	clear(events[len(found):])
	w.reader.events = found
	if cap(found) > eventsKept {
		w.reader.events = nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	// If the feed has advanced past last meanwhile, settle queues the watch again.
	w.next = max(w.next, last+1)
	f.settle(w)
	return found, nil
}

// eventsKept limits the buffer that a reader retains between reads, because there are many readers.
const eventsKept = 64

// eventOverhead is an event's size in a message, excluding its key and value.
const eventOverhead = 64
