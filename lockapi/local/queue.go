//go:build linux || darwin

package local

import (
	"fmt"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// batchMax is how many commands go into one entry: others must not wait long for the order lock.
const batchMax = 64

// A call is a command that waits for its answer.
type call struct {
	body   []byte // the command, encoded
	result fsm.Result
	err    error
	done   chan struct{} // capacity 1: there is an answer

	// What must be known of the command. A copy of the whole one would take as long as encoding it.
	op            fsm.Op
	session       fsm.SessionID
	wants         []fsm.LockSpec
	wait, maxHold fsm.Duration
}

var calls = sync.Pool{New: func() any { return &call{done: make(chan struct{}, 1)} }}

// newCall returns a call that can be put back into the pool when nobody will answer it any more.
func newCall(c *fsm.Command) *call {
	a := calls.Get().(*call)
	a.op, a.session, a.wants, a.wait, a.maxHold = c.Op, c.Session, c.Specs, c.Wait, c.MaxHold
	a.result, a.err = fsm.Result{}, nil
	a.body = fsm.AppendCommand(a.body[:0], c)
	return a
}

// A queue has the commands of this process that are not in the log yet. One goroutine appends at a
// time, and takes all that have arrived.
type queue struct {
	mu      sync.Mutex // guards the fields below
	calls   []*call
	batch   []*call // reused
	running bool
	closed  bool
	users   sync.WaitGroup // added to under mu, unless closed
}

// enter begins a use of the backend, unless that is closed. Close waits for leave.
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

// remove removes a call that nobody has taken yet.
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

// putBack adds calls that must come before the others.
func (q *queue) putBack(left []*call) {
	if len(left) > 0 {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.calls = slices.Insert(q.calls, 0, left...)
	}
}

// commitQueue commits the next batch. The order lock is held; the calls have the error.
func (b *Backend) commitQueue() {
	left, _ := b.commit(b.queue.take())
	b.queue.putBack(left)
}

// rest tells whether there are no more calls. Then the queue no longer runs.
func (q *queue) rest() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.running = len(q.calls) > 0
	return !q.running
}

// close refuses further calls; false if it is closed already.
func (q *queue) close() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	first := !q.closed
	q.closed = true
	return first
}

// runQueue appends what waits. It does so in the background if there is more than one batch, or if
// another process has the order lock for long: the callers then return when their contexts end.
func (b *Backend) runQueue() {
	b.follow()
	if b.control.tryLock() {
		b.commitQueue()
	}
	if b.queue.rest() {
		return
	}
	b.work.Go(func() {
		for rest := false; !rest; rest = b.queue.rest() {
			if locked := b.control.lock(); locked {
				b.commitQueue()
			} else {
				answer(b.queue.take(), fmt.Errorf("local: %w", backend.ErrClosed))
			}
		}
	})
}

// answer returns from the calls, which have their results, with an error or none.
func answer(batch []*call, err error) {
	for _, a := range batch {
		a.err = err
		a.done <- struct{}{}
	}
}
