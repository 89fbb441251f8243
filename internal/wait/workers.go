package wait

import (
	"cmp"
	"sync"
	"sync/atomic"
)

// idleDefault is the default for Workers.Idle.
const idleDefault = 16

// Workers runs each function in a goroutine, and reuses idle goroutines: growing a new goroutine's
// stack takes as long as sending a small message. The zero value is ready to use.
type Workers struct {
	Idle int // maximum number of idle goroutines; 0 means 16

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
			f = nil // an idle goroutine must not keep f's captures alive
			w.running.Done()
			f = w.another()
		}
	})
}

// another waits for the next function. It returns nil if the goroutine is no longer needed.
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

// Wait waits until all functions have returned, and stops the goroutines.
func (w *Workers) Wait() {
	w.open()
	w.running.Wait()
	w.end.Do(func() { close(w.over) })
	w.all.Wait()
}
