//go:build linux || darwin

package local

import (
	"fmt"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// batchMax bounds the commands per entry, and so the time for which the order lock is held.
const batchMax = 64

// A call is a command that awaits its result.
type call struct {
	body   []byte // the command, encoded
	result api.Result
	err    error
	done   chan struct{} // capacity 1: the result is ready; nil for queue.direct

	// decoded is what body decodes to, if isDecoded is set.
	decoded   [1]api.Command
	isDecoded bool

	// The needed fields of the command. Copying all of it would cost as much as encoding it.
	op            api.Op
	wants         []api.LockSpec
	wait, maxHold api.Duration
	ticks         bool
}

var calls = sync.Pool{New: func() any { return &call{done: make(chan struct{}, 1)} }}

// newCall returns a pooled call. Return it to the pool only when it can no longer be completed.
func newCall(c *api.Command) *call {
	a := calls.Get().(*call)
	a.set(c)
	return a
}

func (a *call) set(c *api.Command) {
	a.op = c.Op
	a.wants = c.Specs
	a.wait = c.Wait
	a.maxHold = c.MaxHold
	//fault:dead-process-claims-slot skip
	a.ticks = c.Job != nil && c.Job.Tick != nil
	a.result, a.err = api.Result{}, nil
	a.body = api.AppendCommand(a.body[:0], c)
	a.isDecoded = c.CopyIfPlain(&a.decoded[0])
}

// A queue holds this process's commands that are not in the log yet. One goroutine at a time
// appends them, in batches.
type queue struct {
	mu      sync.Mutex // guards the fields below
	calls   []*call
	batch   []*call // reused
	running bool
	closed  bool
	users   sync.WaitGroup // added to under mu, unless closed

	direct [1]*call // belongs to the goroutine that runs the queue: see doDirectly
}

// enter registers a use of the backend, unless it is closed. Close waits for leave.
func (q *queue) enter() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return fmt.Errorf("local: %w", backend.ErrClosed)
	}
	q.users.Add(1)
	return nil
}

func (q *queue) leave() { q.users.Done() }

// add adds a call. If it is the first, the caller must run the queue.
func (q *queue) add(a *call) (first bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.calls = append(q.calls, a)
	first, q.running = !q.running, true
	return first
}

// claim makes the caller run the queue if it is idle, and reports whether it was.
func (q *queue) claim() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	idle := !q.running
	q.running = true
	return idle
}

// remove removes a call unless it has already been taken.
func (q *queue) remove(a *call) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := slices.Index(q.calls, a)
	if at >= 0 {
		q.calls = slices.Delete(q.calls, at, at+1)
	}
	return at >= 0
}

// take takes the next batch, which is valid until the next take.
func (q *queue) take() []*call {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, size := 0, 0
	for n < min(len(q.calls), batchMax) && size < entryFull {
		size += len(q.calls[n].body)
		n++
	}
	if n == len(q.calls) {
		q.batch, q.calls = q.calls, q.batch[:0]
		return q.batch
	}
	q.batch = append(q.batch[:0], q.calls[:n]...)
	q.calls = slices.Delete(q.calls, 0, n)
	return q.batch
}

// putBack returns calls to the front of the queue.
func (q *queue) putBack(left []*call) {
	if len(left) > 0 {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.calls = slices.Insert(q.calls, 0, left...)
	}
}

// commitQueue commits the next batch. The order lock is held. Errors are reported through the
// calls.
func (b *Backend) commitQueue() {
	left, _ := b.commit(b.queue.take())
	b.queue.putBack(left)
}

// stopIfEmpty reports whether the queue is empty, and if so marks it as not running.
func (q *queue) stopIfEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.running = len(q.calls) > 0
	return !q.running
}

// close rejects further calls. It returns false if the queue was already closed.
func (q *queue) close() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	first := !q.closed
	q.closed = true
	return first
}

// doDirectly commits c without queuing it, if neither this process nor another is appending. If it
// returns false, c has had no effect.
func (b *Backend) doDirectly(c *api.Command, r *api.Result) (done bool, err error) {
	if !b.queue.claim() {
		return false, nil
	}
	defer b.runRest()
	a := b.queue.direct[0]
	a.set(c)
	b.follow()
	if !b.control.tryLock() {
		return false, nil
	}
	left, err := b.commit(b.queue.direct[:])
	*r = a.result
	return len(left) == 0, err
}

// runQueue appends the queued calls. If there is more than one batch or the order lock is
// contended, it continues in the background, so that callers can return when their contexts are
// done.
func (b *Backend) runQueue() {
	b.follow()
	if b.control.tryLock() {
		b.commitQueue()
	}
	b.runRest()
}

// runRest stops running the queue, or continues in the background if it has calls.
func (b *Backend) runRest() {
	if b.queue.stopIfEmpty() {
		return
	}
	b.work.Go(func() {
		for rest := false; !rest; rest = b.queue.stopIfEmpty() {
			if locked := b.control.lock(); locked {
				b.commitQueue()
			} else {
				<-b.stopped // err no longer changes
				complete(b.queue.take(), b.err)
			}
		}
	})
}

// complete wakes the callers, with err or with the results already set.
func complete(batch []*call, err error) {
	for _, a := range batch {
		a.err = err
		if a.done != nil {
			a.done <- struct{}{}
		}
	}
}
