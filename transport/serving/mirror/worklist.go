package mirror

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

// A mark is what is known about a name that needs reconciling.
type mark struct {
	turn  api.WaiterID // the highest seen; it is waiting, holding or ended
	check bool         // check even if nothing seems to have changed
}

func (m mark) and(other mark) mark {
	return mark{turn: max(m.turn, other.turn), check: m.check || other.check}
}

// A worklist is the set of names that need reconciling.
type worklist struct {
	prefixes []string
	wake     chan struct{} // signaled if there may be names

	mu      sync.Mutex // guards the fields below
	names   map[string]mark
	earlier map[string]mark // marked before the last call to age
}

func newWorklist(prefixes []string) *worklist {
	return &worklist{prefixes: prefixes, wake: make(chan struct{}, 1), names: make(map[string]mark)}
}

// covers reports whether a name is under one of the prefixes.
func (w *worklist) covers(name string) bool { return isBelow(w.prefixes, name) }

func isBelow(prefixes []string, name string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// add marks a name.
func (w *worklist) add(name string, m mark) {
	w.mu.Lock()
	w.names[name] = w.names[name].and(m)
	w.mu.Unlock()
	w.signal()
}

func (w *worklist) signal() { wait.Wake(w.wake) }

// addLater marks a name after a delay.
func (w *worklist) addLater(name string, m mark, after time.Duration) {
	time.AfterFunc(after, func() { w.add(name, m) })
}

// take removes and returns at most limit names, and signals wake if more remain.
func (w *worklist) take(limit int) map[string]mark {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, m := range w.earlier {
		w.names[name] = w.names[name].and(m)
	}
	w.earlier = nil
	if len(w.names) <= limit {
		all := w.names
		w.names = make(map[string]mark)
		return all
	}
	some := make(map[string]mark, limit)
	for name, m := range w.names {
		if len(some) == limit {
			break
		}
		some[name] = m
		delete(w.names, name)
	}
	w.signal()
	return some
}

// age removes the names that were marked before the previous call. A follower calls it to bound the
// list while keeping the recent names, which it needs if the leader fails.
func (w *worklist) age() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.earlier, w.names = w.names, make(map[string]mark)
}
