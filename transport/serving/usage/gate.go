package usage

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// runningMax limits one identity's concurrent short requests. More would not be faster, since a
	// node has only that many commands in flight for sessionless clients (api.WindowSize), but they
	// would compete for the CPU and delay other identities by seconds.
	runningMax = 1 << 10
	// deliveringMax limits concurrent stream deliveries, which are CPU-bound. If thousands of
	// clients watch a key, they all become ready simultaneously.
	deliveringMax = 4
	// openingMax limits concurrently starting streams and watches, so that a client that opens
	// thousands does not crowd out other clients' requests. It exceeds deliveringMax because
	// concurrent starts share a round trip to the leader.
	openingMax = 32
)

// A Gate is a FIFO semaphore that limits an identity's concurrent tasks.
type Gate struct {
	max int64
	in  atomic.Int64 // tasks that are running or waiting

	mu    sync.Mutex // guards the fields below
	queue []chan struct{}
	free  int // slots released to tasks that are about to enqueue
}

// Enter waits for a slot and returns how long it waited. The task must call Leave when it finishes,
// and before it waits for another task or for its client. Enter takes a lock only when the gate is
// full.
func (g *Gate) Enter() time.Duration {
	if g.in.Add(1) <= g.max {
		return 0
	}
	g.mu.Lock()
	if g.free > 0 {
		g.free--
		g.mu.Unlock()
		return 0
	}
	began, turn := time.Now(), make(chan struct{})
	g.queue = append(g.queue, turn)
	g.mu.Unlock()
	<-turn
	return time.Since(began)
}

// Leave lets the next task run.
func (g *Gate) Leave() {
	if g.in.Add(-1) < g.max {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.queue) == 0 {
		g.free++
		return
	}
	close(g.queue[0])
	g.queue = g.queue[1:]
}
