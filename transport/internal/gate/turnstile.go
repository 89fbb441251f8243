package gate

import "runtime"

// batchPerCPU reads and writes take about 2 ms, with the work that follows them. Smaller batches
// would starve the clients of an application that saturates the CPUs.
const batchPerCPU = 32

// A Turnstile lets goroutines pass in batches, in order of arrival. The rest of the process runs
// between two batches. It uses no timer.
//
// Go's scheduler has no priorities. A new leader is announced to a thousand clients, so Raft's next
// heartbeat waits for a thousand writes. On a small CPU that costs the leadership, which is
// announced to a thousand clients. With a turnstile, the heartbeat waits for one batch.
type Turnstile struct {
	tickets chan bool // true for the last of a batch
}

// NewTurnstile returns a turnstile for this many CPUs.
func NewTurnstile(cpus int) *Turnstile {
	t := &Turnstile{tickets: make(chan bool, batchPerCPU*cpus)}
	t.issue()
	return t
}

// Pass returns when it is the caller's turn. It is safe for concurrent use.
func (t *Turnstile) Pass() {
	if last := <-t.tickets; last {
		runtime.Gosched()
		t.issue()
	}
}

func (t *Turnstile) issue() {
	for range cap(t.tickets) - 1 {
		t.tickets <- false
	}
	t.tickets <- true
}
