package backendtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func watchClauses() []clause {
	return []clause{
		{"a watch reports the events of its names, in order", streams, watch},
		{"a watch resumes after any index, without gaps or duplicates", streams, watchAgain},
		{"a watch ends with its context", streams, watchEnds},
	}
}

// watched returns the next n events under a prefix, and the index of each non-empty batch.
func (u *user) watched(prefix string, after api.Index, n int, begun func()) (all []string, indexes []api.Index) {
	u.t.Helper()
	for events, err := range u.Watch(u.ctx, prefix, uint64(after)) {
		if err != nil {
			u.t.Fatalf("after %q: %v", all, err)
		}
		if begun != nil {
			begun()
			begun = nil
		}
		for _, e := range events.All {
			all = append(all, fmt.Sprintf("%s %v %s", e.Name[len(prefix):], e.Kind, e.Label))
			indexes = append(indexes, api.Index(events.Index))
		}
		if len(all) >= n {
			return all, indexes
		}
	}
	return all, indexes
}

// pass hands a lock off from one user to the next, and uses another name in the meantime.
func pass(one, two *user, prefix string) {
	g := one.take(one.Mutex(prefix + "x"))
	next := two.queue(two.Mutex(prefix+"x"), 1)
	one.release(one.take(one.Mutex(name("other"))))
	one.release(g)
	two.release(two.granted(next))
}

var passed = []string{"x granted backendtest", "x queued backendtest", "x ended backendtest", "x left backendtest",
	"x granted backendtest", "x ended backendtest"}

func watch(t *testing.T, b backend.Backend) {
	one := newUser(t, b)
	two := newUser(t, b)
	prefix := name("watch") + "/"
	all, _ := one.watched(prefix, 0, len(passed), func() { pass(one, two, prefix) })
	if !slices.Equal(all, passed) {
		t.Errorf("%q, not %q", all, passed)
	}
}

func watchAgain(t *testing.T, b backend.Backend) {
	one := newUser(t, b)
	two := newUser(t, b)
	prefix := name("again") + "/"
	all, indexes := one.watched(prefix, 0, len(passed), func() { pass(one, two, prefix) })
	for i := range all {
		if i+1 < len(all) && indexes[i+1] == indexes[i] {
			continue // not the last event of its batch
		}
		one.release(one.take(one.Mutex(prefix + "y")))
		want := append(slices.Clone(all[i+1:]), "y granted backendtest")
		if got, _ := two.watched(prefix, indexes[i], len(want), nil); !slices.Equal(got[:len(want)], want) {
			t.Errorf("after %d: %q, not %q", indexes[i], got, want)
		}
	}
}

func watchEnds(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	ctx, cancel := context.WithCancel(u.ctx)
	defer cancel()
	var last error
	for _, err := range u.Watch(ctx, name("ends"), 0) {
		cancel()
		last = err
	}
	if !errors.Is(last, context.Canceled) {
		t.Errorf("got %v; want context.Canceled", last)
	}
}
