package gate

import (
	"runtime"
	"time"
)

const (
	// batchMin reads and writes take about a millisecond, with the work that follows them.
	batchMin = 16
	batchMax = 1024
	// timeSlice is how long Go's scheduler lets a goroutine run while others wait.
	timeSlice = 10 * time.Millisecond
)

// A Turnstile lets goroutines pass in batches, in order of arrival, and lets the rest of the process
// run between two batches. It uses no timer, and leaves no CPU idle.
//
// Go's scheduler has no priorities. A new leader is announced to a thousand clients, so Raft's next
// heartbeat waits for a thousand writes. On a small CPU that costs the leadership, which is
// announced to a thousand clients. With a turnstile, the heartbeat waits for one batch.
type Turnstile struct {
	tickets chan bool // true for the last of a batch
	least   int
	batch   int // belongs to the holder of the last ticket
}

// NewTurnstile returns a turnstile for this many CPUs.
func NewTurnstile(cpus int) *Turnstile {
	t := &Turnstile{tickets: make(chan bool, batchMax*cpus), least: batchMin * cpus, batch: batchMin * cpus}
	t.issue()
	return t
}

// Pass returns when it is the caller's turn. It is safe for concurrent use.
func (t *Turnstile) Pass() {
	if last := <-t.tickets; !last {
		return
	}
	began := time.Now()
	runtime.Gosched()
	t.adapt(time.Since(began))
	t.issue()
}

// adapt sizes the next batch. In an application that saturates the CPUs, every yield takes whole
// time slices, and small batches would starve the clients.
func (t *Turnstile) adapt(yielded time.Duration) {
	if yielded >= timeSlice {
		t.batch = min(2*t.batch, cap(t.tickets))
	} else {
		t.batch = max(t.batch/2, t.least)
	}
}

func (t *Turnstile) issue() {
	for range t.batch - 1 {
		t.tickets <- false
	}
	t.tickets <- true
}
