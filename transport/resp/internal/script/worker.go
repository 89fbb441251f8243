package script

import (
	"bufio"
	"errors"
	"runtime"
	"sync"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
)

// pipeBuffer is the size of the buffer for reading from a worker.
const pipeBuffer = 64 << 10

// A worker is a process that runs scripts one at a time, in arrival order.
type worker struct {
	*Process
	alone bool          // it gets one script at a time, which can make requests and takes all blame
	brief bool          // it serves the brief lane
	ended chan struct{} // closed once the process has exited and its jobs are notified
	wake  chan struct{} // wakes a dozing watch when a script arrives
	spawn func(func())  // starts a goroutine that Close waits for; requires mu and !broken

	mu       sync.Mutex // guards the fields below; never held across I/O
	jobs     map[uint64]*job
	lastID   uint64
	oldest   uint64 // no job has a lower ID
	unsent   []byte
	spare    []byte // reusable write buffer
	writing  bool
	sent     map[string]struct{} // SHA-1 of each script whose text it has
	received uint64              // number of messages received
	dozing   bool                // watch is waiting on wake
	broken   bool                // it accepts no more scripts
	stopped  cause               // why the node stopped it
}

// A job is a script that was sent to a worker and has no result yet.
type job struct {
	id       uint64
	identity string
	result   *frame.Result      // set if Batch.Await has received it
	messages chan frame.Message // closed if the worker exits
	asks     bool               // it is waiting for the node's response
	fate     fate               // set before messages is closed
	exit     Exit
}

// A cause is the reason why a node stopped a worker.
type cause int

const (
	none     cause = iota // the node did not stop it
	tooLong               // a script used too much CPU time
	tooLarge              // a script used too much memory
	hangs                 // it made no progress
	invalid               // it violated the protocol
	retired               // it is no longer needed
)

// A fate describes a job whose worker has exited.
type fate struct {
	suspected bool // it was running
	cause     cause
}

func newWorker(p *Process, alone bool) *worker {
	return &worker{
		Process: p, alone: alone, ended: make(chan struct{}), wake: make(chan struct{}, 1), jobs: make(map[uint64]*job),
		sent: make(map[string]struct{}),
	}
}

// isHeldUp waits for a job in a shared worker, and returns false once it has ended. It returns true
// if, after patience, it finds the worker busy for another identity. The caller can then abandon
// the job.
func (w *worker) isHeldUp(j *job, patience time.Duration) bool {
	if j.result != nil {
		return false
	}
	timer := time.NewTimer(patience)
	defer timer.Stop()
	for {
		select {
		case m := <-j.messages:
			j.result, _ = m.(*frame.Result) // a shared worker delivers nothing else
			return false
		case <-timer.C:
		}
		w.mu.Lock()
		first := w.running()
		w.mu.Unlock()
		if first != nil && first.id < j.id && first.identity != j.identity {
			return true
		}
		timer.Reset(shareMax)
	}
}

// await returns a job's result, and serves its requests meanwhile. If the worker exits first, the
// result is nil and the job's fate is set.
func (w *worker) await(j *job, respond func(*frame.Request) *frame.Response) *frame.Result {
	if j.result != nil {
		return j.result
	}
	ends := false
	for m := range j.messages {
		switch m := m.(type) {
		case *frame.Result:
			return m
		case *frame.Request:
			if ends { // no request may follow an abort
				w.stop(invalid)
				continue
			}
			a := respond(m)
			ends = a.Abort
			w.respond(j, a)
		}
	}
	return nil
}

// add buffers a script for flush, including its text if the worker lacks it. If the worker accepts
// no more scripts, the job has already ended.
func (w *worker) add(identity string, s *Script, m *frame.Script) *job {
	j := &job{identity: identity, messages: make(chan frame.Message, 1)}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.broken {
		close(j.messages)
		return j
	}
	w.lastID++
	j.id = w.lastID
	w.jobs[j.id] = j
	if _, has := w.sent[s.Sum]; has {
		m.Text = ""
	} else {
		if len(w.sent) == sentTextsMax {
			clear(w.sent)
		}
		w.sent[s.Sum], m.Text = struct{}{}, s.Text
	}
	if w.dozing {
		w.dozing = false
		w.wake <- struct{}{}
	}
	w.unsent = frame.Append(w.unsent, j.id, m)
	return j
}

// acceptsScripts reports whether the worker is still usable.
func (w *worker) acceptsScripts() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.broken
}

// forget makes add resend the text of the script with this SHA-1.
func (w *worker) forget(sum string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.sent, sum)
}

func (w *worker) respond(j *job, a *frame.Response) {
	w.mu.Lock()
	j.asks = false
	w.unsent = frame.Append(w.unsent, j.id, a)
	w.mu.Unlock()
	w.flush()
}

// flush sends the buffered data in the background, since a busy worker's pipe can be full.
func (w *worker) flush() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.writing && !w.broken {
		w.writing = true
		w.spawn(w.writeAll)
	}
}

func (w *worker) writeAll() {
	runtime.Gosched() // batch with other scripts, since each write wakes the worker
	w.mu.Lock()
	for len(w.unsent) > 0 && !w.broken {
		w.writeOnce()
	}
	w.writing = false
	w.mu.Unlock()
}

// writeOnce sends the buffered data. mu must be held, and is released during the write.
func (w *worker) writeOnce() {
	out := w.unsent
	w.unsent = w.spare[:0]
	w.mu.Unlock()
	_, err := w.In.Write(out)
	w.mu.Lock()
	w.spare = nil
	if cap(out) <= pipeBuffer {
		w.spare = out
	}
	if err != nil { // the worker has exited; receive will notice too
		w.broken = true
	}
}

// receive dispatches the worker's messages until it exits.
func (w *worker) receive(from *bufio.Reader) {
	for {
		id, m, err := frame.Read(from)
		if errors.Is(err, frame.ErrInvalid) || err == nil && !w.deliver(id, m) {
			w.stop(invalid)
		}
		if err != nil {
			return
		}
	}
}

// deliver passes a message to its job. It returns false on a protocol violation.
func (w *worker) deliver(id uint64, m frame.Message) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	j := w.jobs[id]
	if j == nil || j.asks {
		return false
	}
	w.received++
	switch m.(type) {
	case *frame.Result:
		delete(w.jobs, id)
	case *frame.Request:
		if !w.alone { // other scripts are waiting for the worker
			return false
		}
		j.asks = true
	default:
		return false
	}
	j.messages <- m // never blocks: the job has received the previous message
	return true
}

// stop kills the process. Only the first cause is recorded.
func (w *worker) stop(why cause) {
	w.mu.Lock()
	if w.stopped == none {
		w.stopped = why
	}
	w.broken = true
	w.mu.Unlock()
	w.Kill()
}

// running returns the job that the worker is executing, which is the oldest, or nil.
func (w *worker) running() *job {
	for w.oldest < w.lastID && w.jobs[w.oldest] == nil {
		w.oldest++
	}
	return w.jobs[w.oldest]
}

// end notifies all jobs that the worker has exited.
func (w *worker) end(exit Exit) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.broken = true
	_ = w.In.Close()
	suspect := w.running()
	for _, j := range w.jobs {
		j.fate, j.exit = fate{suspected: j == suspect, cause: w.stopped}, exit
		close(j.messages)
	}
	clear(w.jobs)
	close(w.ended)
}
