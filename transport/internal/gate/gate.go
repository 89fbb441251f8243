// Package gate makes clients yield to the rest of the process: their TLS handshakes at a [Gate],
// and their reads and writes at a [Turnstile].
//
// When a node fails, all its clients dial the other nodes at once. Go has no priorities, and polls
// the network only when it has nothing to run, or every 10 ms. So each step of a Raft message would
// wait behind hundreds of handshakes, and elections would time out. A semaphore does not help,
// because each handshake would start the next. The gate's slots therefore also pause.
package gate

import (
	"container/list"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	// burst is how long a slot computes before it pauses. It fits several handshakes, so a lone
	// client never waits, and is well below the 10 ms that a tenth of a CPU gets at a time.
	burst = 2 * time.Millisecond
	// pauseMin is the shortest sleep of an idle Go process on Linux.
	pauseMin = time.Millisecond
	// pauseMax leaves handshakes a fifth of the time in a process that is never idle.
	pauseMax = 4 * burst
	// catchUpInterval is Go's time slice, and catchUpTasks take about one burst. See catchUp.
	catchUpInterval = 10 * time.Millisecond
	catchUpTasks    = 6
)

// A Class is a kind of computation with a queue of its own.
type Class byte

const (
	// Client is the start of a client's handshake.
	Client Class = 'c'
	// Node is any step of a handshake whose peer claims to be a node.
	Node Class = 'n'
	// Begun is a client's later step, such as verifying its certificate.
	Begun Class = 'b'
)

// rotation is the order in which classes get slots. Nodes come first, and handshakes are finished
// faster than they are begun. No class has strict priority, because a stranger can fill any.
const rotation = "nbnbnbnbnc"

// A Gate hands out slots for computing. It is safe for concurrent use.
type Gate struct {
	slots   int
	resting sync.WaitGroup

	mu     sync.Mutex // guards the fields below and the tasks; never held across I/O
	free   []*slot    // empty if any task waits
	queues map[Class]*queue
	next   int // index in rotation

	computing int  // tasks between Wait and Leave
	watching  bool // catchUp is scheduled
	advanced  bool // a regular slot has begun a task since catchUp last ran
}

// A slot is the right to use one CPU.
type slot struct {
	worked time.Duration // since its last pause
	left   time.Time     // when its last task ended
	extra  bool          // it lasts for one task
}

// A Task is a position in a queue, and then the use of a slot. It belongs to one goroutine.
type Task struct {
	gate  *Gate
	wake  func()
	ready chan struct{} // closed once slot is set
	slot  *slot
	began time.Time // when Wait returned

	queue           *queue
	lane            *lane
	inQueue, inLane *list.Element
}

// New returns a gate that uses the given number of CPUs.
func New(slots int) *Gate {
	g := &Gate{slots: slots, queues: map[Class]*queue{Client: newQueue(), Node: newQueue(), Begun: newQueue()}}
	for range slots {
		g.free = append(g.free, new(slot))
	}
	return g
}

// Join requests a slot for a peer at address, and reports whether the task was queued. If so, the
// gate calls wake, which must not block, when the task gets a slot. The caller must call Leave.
func (g *Gate) Join(class Class, address string, wake func()) (t *Task, queued bool) {
	t = &Task{gate: g, wake: wake, ready: make(chan struct{})}
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.free) == 0 {
		g.queues[class].push(t, address)
		if !g.watching {
			g.watching, g.advanced = true, true
			time.AfterFunc(catchUpInterval, g.catchUp)
		}
		return t, true
	}
	last := len(g.free) - 1
	t.slot, g.free = g.free[last], g.free[:last]
	close(t.ready)
	return t, false
}

// Wait returns once the task has a slot. The caller must not block until it has called Leave.
func (t *Task) Wait() {
	<-t.ready
	g := t.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	g.computing++
	g.advanced = g.advanced || !t.slot.extra
	t.began = time.Now()
	if t.began.Sub(t.slot.left) >= pauseMin {
		t.slot.worked = 0
	}
}

// Leave gives up the task's position or its slot.
func (t *Task) Leave() {
	g := t.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	s := t.slot
	if !t.began.IsZero() {
		g.computing--
		s.left = time.Now()
		s.worked += s.left.Sub(t.began)
	}
	switch {
	case s == nil:
		t.queue.remove(t)
	case s.extra:
	case s.worked < burst:
		g.passLocked(s)
	default:
		g.resting.Add(1)
		go g.rest(s)
	}
}

func (g *Gate) rest(s *slot) {
	defer g.resting.Done()
	Pause()
	g.mu.Lock()
	defer g.mu.Unlock()
	s.worked = 0
	g.passLocked(s)
}

// passLocked gives s to the next task, if one waits.
func (g *Gate) passLocked(s *slot) {
	for range rotation {
		t := g.queues[Class(rotation[g.next])].pop()
		g.next = (g.next + 1) % len(rotation)
		if t != nil {
			t.slot = s
			t.wake()
			close(t.ready)
			return
		}
	}
	g.free = append(g.free, s)
}

// catchUp starts extra tasks while the slots' own tasks cannot get a CPU. If an application keeps
// 20 goroutines busy, a woken goroutine runs 200 ms later, and a slot would serve only five tasks
// per second. A timer's function does not wait behind those goroutines.
func (g *Gate) catchUp() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.advanced {
		for range min(g.waitingLocked(), catchUpTasks*(g.slots-g.computing)) {
			g.passLocked(&slot{extra: true})
		}
	}
	g.advanced, g.watching = false, g.waitingLocked() > 0
	if g.watching {
		time.AfterFunc(catchUpInterval, g.catchUp)
	}
}

// Close waits for the slots' pauses to end. Every task must have left.
func (g *Gate) Close() { g.resting.Wait() }

// Waiting returns the number of queued tasks.
func (g *Gate) Waiting() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.waitingLocked()
}

func (g *Gate) waitingLocked() (n int) {
	for _, q := range g.queues {
		n += q.tasks.Len()
	}
	return n
}

// Pause sleeps until no other goroutine waits for a CPU, for pauseMin to pauseMax.
func Pause() {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	for began := time.Now(); time.Since(began) < pauseMax; {
		time.Sleep(pauseMin)
		metrics.Read(runnable)
		if v := runnable[0].Value; v.Kind() != metrics.KindUint64 || v.Uint64() == 0 {
			return
		}
	}
}
