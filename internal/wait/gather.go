package wait

import "runtime"

// After fruitlessMax yields in a row that have gathered nothing, only every fruitlessMax'th batch
// yields.
const fruitlessMax = 16

// A Gatherer lets other goroutines add to a batch before it is sent. Yielding wakes another thread,
// which costs a lone caller more than its message, so a Gatherer yields rarely while nothing is
// gained. The zero value is ready. It is not safe for concurrent use.
type Gatherer struct {
	fruitless int // batches since a yield last gathered something
}

// Gather might yield the processor. size returns the current size of the batch, in any unit.
func (g *Gatherer) Gather(size func() int) {
	g.fruitless++
	if g.fruitless > fruitlessMax && g.fruitless%fruitlessMax != 0 {
		return
	}
	before := size()
	runtime.Gosched()
	if size() > before {
		g.fruitless = 0
	}
}
