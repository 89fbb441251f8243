package etcd

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/keyspace"
)

// TestIdleWatches compares the tree with a list.
func TestIdleWatches(t *testing.T) {
	t.Parallel()
	key := rapid.StringOfN(rapid.SampledFrom([]rune("\x00a/b")), 1, 3, -1)
	end := rapid.OneOf(key, rapid.SampledFrom([]string{"", keyspace.ToTheEnd}))
	rapid.Check(t, func(t *rapid.T) {
		tree := newIdleWatches()
		var list []*watch
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				w := &watch{Interval: keyspace.Interval{Key: key.Draw(t, "key"), End: end.Draw(t, "end")}}
				tree.add(w)
				list = append(list, w)
			},
			"remove": func(t *rapid.T) {
				if len(list) == 0 {
					return
				}
				i := rapid.IntRange(0, len(list)-1).Draw(t, "which")
				tree.remove(list[i])
				list = append(list[:i], list[i+1:]...)
			},
			"": func(t *rapid.T) {
				k := key.Draw(t, "changed")
				found := map[*watch]bool{}
				for _, i := range tree.of(k) {
					for w := range i.watches {
						found[w] = true
					}
				}
				for _, w := range list {
					if w.Has(k) != found[w] {
						t.Fatalf("%q: a watch of %q was found: %t", k, w.Interval, found[w])
					}
					delete(found, w)
				}
				if len(found) > 0 {
					t.Fatalf("%q: found %d removed watches", k, len(found))
				}
			},
		})
	})
}

// No choice of intervals makes changes to other keys expensive.
func TestSearchOfHostileIntervals(t *testing.T) {
	t.Parallel()
	const watches, visitsMax = 20_000, 100
	for name, interval := range map[string]func(i int) keyspace.Interval{
		"the same, before the key": func(int) keyspace.Interval { return keyspace.Interval{Key: "\x00", End: "\x01"} },
		"with the same start": func(i int) keyspace.Interval {
			return keyspace.Interval{Key: "\x00", End: fmt.Sprintf("\x01%05d", i)}
		},
		"with the same end": func(i int) keyspace.Interval {
			return keyspace.Interval{Key: fmt.Sprintf("a%05d", i), End: "k"}
		},
		"nested, before the key": func(i int) keyspace.Interval {
			return keyspace.Interval{Key: fmt.Sprintf("a%05d", i), End: fmt.Sprintf("j%05d", watches-i)}
		},
		"on both sides of the key": func(i int) keyspace.Interval {
			if i%2 == 0 {
				return keyspace.Interval{Key: fmt.Sprintf("a%05d", i), End: "k"}
			}
			return keyspace.Interval{Key: fmt.Sprintf("k\x00%05d", i), End: keyspace.ToTheEnd}
		},
	} {
		tree := newIdleWatches()
		for i := range watches {
			tree.add(&watch{Interval: interval(i)})
		}
		visits := 0
		tree.ranges.search("k", func(*interest) { visits++ })
		if found := tree.of("k"); visits > visitsMax || len(found) > 0 {
			t.Errorf("%s: %d visits, %d found", name, visits, len(found))
		}
	}
}

// A watch is woken only once until its reader has read the changes. A watch from a future revision
// finds no earlier ones.
func TestWatchesAreWokenOnce(t *testing.T) {
	h := &history{State: keyspace.New()}
	f := newFeed(h)
	r := newReader()
	now := &watch{Interval: keyspace.Interval{Key: "k"}, reader: r}
	later := &watch{Interval: keyspace.Interval{Key: "a", End: "z"}, reader: r}
	f.add(now, 1)
	defer f.remove(now)
	f.add(later, 6)
	defer f.remove(later)
	read := map[*watch]int{}
	for range 4 { // two changes each
		h.put("k")
		f.advance()
		h.now++
		h.Remove("k", h.now)
		f.advance()
		if idle := f.idle.of("k"); len(r.ready) != 2 || len(idle) > 0 {
			t.Errorf("revision %d: woke %d watches, and %d intervals are idle", h.now, len(r.ready), len(idle))
		}
		for w := f.take(r); w != nil; w = f.take(r) {
			events, err := f.read(w, messageSize)
			require.NoError(t, err)
			read[w] += len(events)
		}
	}
	if read[now] != 8 || read[later] != 3 {
		t.Errorf("read %d and %d changes, not 8 and 3", read[now], read[later])
	}
}
