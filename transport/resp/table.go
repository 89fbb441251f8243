package resp

import (
	"iter"
	"sync"
)

// A tableMutex guards one of the hub's tables. Clients control a table's size, so a critical
// section handles only one entry, and loops run without the mutex, using walk.
type tableMutex struct {
	sync.Mutex
	steps int // keys that walk has yielded: a measure of work that needs no clock
}

// walk iterates over the keys of a map that mu guards. The caller must not hold mu, which walk
// takes only to find the next key. As with sync.Map.Range, a key that is present throughout is
// yielded exactly once, but any key might have been deleted by the time the loop's body runs.
func walk[K comparable, V any](mu *tableMutex, m map[K]V) iter.Seq[K] {
	return func(yield func(K) bool) {
		if m == nil { // the common case: a change that concerns no client
			return
		}
		mu.Lock()
		for key := range m {
			mu.steps++
			mu.Unlock()
			if !yield(key) {
				return
			}
			mu.Lock()
		}
		mu.Unlock()
	}
}

// lookUp reads a key of a map that mu guards. The caller must not hold mu.
func lookUp[V any](mu *tableMutex, m map[string]V, key string) V {
	mu.Lock()
	defer mu.Unlock()
	return m[key]
}
