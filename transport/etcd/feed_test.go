package etcd

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// A history is a fake node whose changes the test controls.
type history struct {
	*keyspace.State
	now    keyspace.Revision
	onRead func() // called after a read, before it returns
	err    error  // makes reads fail
}

func (h *history) put(key string) {
	h.now++
	h.AddPlaceholder(key, "", h.now)
}

func (h *history) NoneCreatedUntil(keyspace.Revision, keyspace.Interval) (keyspace.Revision, int64, bool) {
	return 0, 0, false
}

func (h *history) KeyspaceRevision() keyspace.Revision { return h.now }

func (h *history) KeyspaceGaps() ([]fsm.Gap, <-chan struct{}) { return nil, nil }

func (h *history) ReadKeyspace(context.Context, bool) (*keyspace.View, error) {
	return h.View(h.now, 0), nil
}

func (h *history) KeyspaceEvents(
	ctx context.Context, from keyspace.Revision, dst []*keyspace.Event,
) ([]*keyspace.Event, error) {
	if ctx.Err() == nil { // the feed's goroutine: the test calls advance instead
		<-ctx.Done()
		return dst, ctx.Err()
	}
	if h.err != nil {
		return dst, h.err
	}
	before := len(dst)
	h.Events(from, func(e *keyspace.Event) bool {
		dst = append(dst, e)
		return true
	})
	if then := h.onRead; then != nil {
		h.onRead = nil
		then()
	}
	if len(dst) == before {
		return dst, ctx.Err()
	}
	return dst, nil
}

// While a change is unreadable, its watch must not get a progress notification past it, or the
// client would resume after it on another node.
func TestProgressCoversOnlyDeliveredChanges(t *testing.T) {
	h := &history{State: keyspace.New()}
	f := newFeed(h)
	w := &watch{Interval: keyspace.Interval{Key: "k"}, reader: newReader()}
	f.add(w, 1)
	defer f.remove(w)
	h.put("k")
	h.err = lockapi.ErrUnavailable
	if told := f.advance(); told >= h.now {
		t.Errorf("all was told until %d, and the change is at %d", told, h.now)
	}
	h.err = nil
	if told := f.advance(); told != h.now || f.take(w.reader) == nil {
		t.Errorf("later, all was told until %d of %d", told, h.now)
	}
}

// A change that arrives while a watch reads the history is read next.
func TestFeedChangeDuringARead(t *testing.T) {
	h := &history{State: keyspace.New()}
	f := newFeed(h)
	w := &watch{Interval: keyspace.Interval{Key: "k"}, reader: newReader()}
	h.put("k")
	f.add(w, 1)
	defer f.remove(w)
	next := func() int {
		if f.take(w.reader) == nil {
			return 0
		}
		events, err := f.read(w, messageSize)
		require.NoError(t, err)
		return len(events)
	}
	h.onRead = func() {
		h.Remove("k", h.now+1)
		h.now++
		f.advance()
	}
	if n := next(); n != 1 {
		t.Errorf("%d changes before", n)
	}
	if n := next(); n != 1 {
		t.Errorf("%d changes after a read during which there was one", n)
	}
	if n := next(); n != 0 {
		t.Errorf("%d changes more", n)
	}
}

// Each watch is notified of changes to its own keys only.
func TestFeedIntervals(t *testing.T) {
	h := &history{State: keyspace.New()}
	f := newFeed(h)
	keys := []string{"", "a", "a/", "a/1", "a/1x", "a/2", "a0", "b", "\x00", "\xff"}
	ends := append([]string{"a/2", "c"}, keys...)
	var all []*watch
	for _, key := range keys[1:] {
		for _, end := range ends {
			w := &watch{Interval: keyspace.Interval{Key: key, End: end}, reader: newReader()}
			f.add(w, 1)
			defer f.remove(w)
			all = append(all, w)
		}
	}
	for _, key := range keys[1:] {
		h.put(key)
		f.advance()
		for _, w := range all {
			if told := f.take(w.reader) != nil; told != w.Has(key) {
				t.Errorf("%q: a watch of %q was told %t", key, w.Interval, told)
			} else if told {
				if _, err := f.read(w, messageSize); err != nil {
					t.Error(err)
				}
			}
		}
	}
}

// Every watch ends once the node has stopped.
func TestFeedOfAStoppedNode(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	ended := make(chan error, 1)
	go func() {
		ended <- errOf(node.server.awaitChange(context.Background(), 1<<62, keyspace.Interval{Key: "k"}))
	}()
	kit.WaitFor(t, "a watch", func() bool { return node.server.Watches() == 1 })
	require.NoError(t, node.stop())
	if err, want := <-ended, errorOf(lockapi.ErrClosed); err == nil || err.Error() != want.Error() {
		t.Errorf("%v, not %v", err, want)
	}
}
