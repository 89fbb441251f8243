package mirror

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

// A mark is what is known about a name that needs reconciling.
type mark struct {
	turn   api.WaiterID // the highest seen; it is waiting, holding or ended
	check  bool         // check even if nothing seems to have changed
	handed bool         // the key may have been handed off to the cluster
}

func (m mark) and(other mark) mark {
	return mark{turn: max(m.turn, other.turn), check: m.check || other.check, handed: m.handed || other.handed}
}

// A worklist is the set of names that need reconciling.
type worklist struct {
	prefixes []string
	wake     chan struct{} // signaled if there may be names
	sizeMax  int           // of names; 0 means no limit
	missed   atomic.Bool   // changes were missed, so all names in use need reconciling
	troubles troubles

	mu      sync.Mutex // guards the fields below
	names   map[string]mark
	earlier map[string]mark // marked before the last call to age
	later   map[string]*delayedMark
}

type delayedMark struct {
	mark  mark
	timer *time.Timer
}

func newWorklist(prefixes []string) *worklist {
	return &worklist{
		prefixes: prefixes, wake: make(chan struct{}, 1),
		names: make(map[string]mark), later: make(map[string]*delayedMark),
	}
}

// covers reports whether a name is under one of the prefixes.
func (w *worklist) covers(name string) bool { return isBelow(w.prefixes, name) }

func isBelow(prefixes []string, name string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// add marks a name.
func (w *worklist) add(name string, m mark) {
	w.mu.Lock()
	if w.sizeMax == 0 || len(w.names) < w.sizeMax {
		w.names[name] = w.names[name].and(m)
	} else {
		w.missed.Store(true)
	}
	w.mu.Unlock()
	w.signal()
}

func (w *worklist) signal() { wait.Wake(w.wake) }

// addLater marks a name after a delay, which replaces any earlier one. Otherwise each periodic
// check of a name would start another chain of polls.
func (w *worklist) addLater(name string, m mark, after time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if old := w.later[name]; old != nil {
		old.timer.Stop()
		m = m.and(old.mark)
	}
	delayed := &delayedMark{mark: m}
	w.later[name] = delayed
	delayed.timer = time.AfterFunc(after, func() {
		w.mu.Lock()
		if w.later[name] == delayed {
			delete(w.later, name)
		}
		w.mu.Unlock()
		w.add(name, m)
	})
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
