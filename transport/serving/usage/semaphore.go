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

// A Semaphore limits an identity's concurrent tasks, and admits them in FIFO order.
type Semaphore struct {
	max int64
	in  atomic.Int64 // tasks that are running or waiting

	mu    sync.Mutex // guards the fields below
	queue []chan struct{}
	free  int // slots released to tasks that are about to enqueue
}

// Enter waits for a slot and returns how long it waited. The task must call Leave when it finishes,
// and before it waits for another task or for its client. Enter takes a lock only when all slots
// are in use.
func (s *Semaphore) Enter() time.Duration {
	if s.in.Add(1) <= s.max {
		return 0
	}
	s.mu.Lock()
	if s.free > 0 {
		s.free--
		s.mu.Unlock()
		return 0
	}
	began, turn := time.Now(), make(chan struct{})
	s.queue = append(s.queue, turn)
	s.mu.Unlock()
	<-turn
	return time.Since(began)
}

// Leave lets the next task run.
func (s *Semaphore) Leave() {
	if s.in.Add(-1) < s.max {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == 0 {
		s.free++
		return
	}
	close(s.queue[0])
	s.queue = s.queue[1:]
}
