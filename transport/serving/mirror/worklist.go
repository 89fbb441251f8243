package mirror

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/lockd-io/lockd/internal/wait"
)

// A worklist is the set of names whose hashes are out of date.
type worklist struct {
	wake   chan struct{} // signaled if there may be names
	missed atomic.Bool   // changes were missed, so all names in use must be written

	mu      sync.Mutex // guards the fields below
	names   map[string]struct{}
	earlier map[string]struct{} // marked before the last call to age
}

func newWorklist() *worklist {
	return &worklist{wake: make(chan struct{}, 1), names: make(map[string]struct{})}
}

// add marks names.
func (w *worklist) add(names ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, name := range names {
		if len(w.names) < unpublishedMax {
			w.names[name] = struct{}{}
		} else {
			w.missed.Store(true)
		}
		w.signal()
	}
}

func (w *worklist) signal() { wait.Wake(w.wake) }

// take removes and returns at most batchMax names, and signals wake if more remain.
func (w *worklist) take() (some []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.Copy(w.names, w.earlier)
	w.earlier = nil
	for name := range w.names {
		if len(some) == batchMax {
			w.signal()
			return some
		}
		some = append(some, name)
		delete(w.names, name)
	}
	w.names = make(map[string]struct{}) // an emptied map keeps its size
	return some
}

// age removes the names that were marked before the previous call. A follower calls it to bound the
// list while keeping the recent names, which it needs if the leader fails.
func (w *worklist) age() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.earlier, w.names = w.names, make(map[string]struct{})
}
