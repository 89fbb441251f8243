package wait

import (
	"cmp"
	"sync"
	"sync/atomic"
)

// idleDefault is how many goroutines of Workers wait if nothing else is said.
const idleDefault = 16

// Workers run functions, each in a goroutine. One that is done waits for the next function: the stack of a new goroutine would have to grow again, which takes
// as long as sending a small message. The zero value is ready.
type Workers struct {
	Idle int // so many goroutines wait at most; 0 is 16

	begin, end sync.Once
	next       chan func()
	over       chan struct{} // closed by Wait
	idle       atomic.Int64
	running    sync.WaitGroup // functions
	all        sync.WaitGroup // goroutines
}

func (w *Workers) open() {
	w.begin.Do(func() { w.next, w.over = make(chan func()), make(chan struct{}) })
}

// Go runs f in a goroutine.
func (w *Workers) Go(f func()) {
	w.open()
	w.running.Add(1)
	select {
	case w.next <- f:
		return
	default:
	}
	w.all.Go(func() {
		for f != nil {
			f()
			f = nil // while the goroutine waits, nothing else may need what f has used
			w.running.Done()
			f = w.another()
		}
	})
}

// another waits for a function. It returns nil if the goroutine is not needed.
func (w *Workers) another() func() {
	defer w.idle.Add(-1)
	if w.idle.Add(1) > int64(cmp.Or(w.Idle, idleDefault)) {
		return nil
	}
	select {
	case f := <-w.next:
		return f
	case <-w.over:
		return nil
	}
}

// Wait waits until all functions have returned, and ends the goroutines.
func (w *Workers) Wait() {
	w.open()
	w.running.Wait()
	w.end.Do(func() { close(w.over) })
	w.all.Wait()
}
