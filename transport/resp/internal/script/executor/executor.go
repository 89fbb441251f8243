// Package executor is what runs inside a script worker: it reads the node's scripts, and returns
// their results. Package worker starts it in a sandbox.
package executor

import (
	"bufio"
	"io"
	"sync"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
	"github.com/lockd-io/lockd/transport/resp/internal/script/interpreter"
)

const (
	// bufferSize is the size of the read buffer, which holds hundreds of pending scripts.
	bufferSize = 64 << 10
	// flushDelay is how long a result can be held back to be batched with later ones.
	flushDelay = time.Millisecond
	// smallResult is the size up to which sending a result is cheap enough to count toward the next
	// script's time.
	smallResult = 1 << 10
	// cachedMax and cachedSourceMax limit the cache of compiled scripts, by their number and the
	// bytes of their source. It counts toward the memory limit of whichever script runs.
	cachedMax       = 1 << 10
	cachedSourceMax = 1 << 20
)

// A worker runs one script at a time to completion, so its memory use can be attributed to that
// script.
type worker struct {
	in          *bufio.Reader
	interpreter *interpreter.Interpreter
	scripts     map[string]*interpreter.Script // by SHA-1
	sourceSize  int                            // of those scripts
	clock       func() time.Duration           // CPU time
	used        time.Duration                  // its latest reading

	mu     sync.Mutex // guards the fields below
	out    io.Writer
	unsent []byte
	timer  *time.Timer // flushes unsent during a long script
}

// Serve runs the scripts that a node sends until the node closes the connection. It first sends
// warning, which says what the sandbox lacks. clock returns the CPU time used so far.
func Serve(in io.Reader, out io.Writer, warning string, clock func() time.Duration) {
	w := &worker{
		in: bufio.NewReaderSize(in, bufferSize), out: out, clock: clock,
		interpreter: interpreter.New(), scripts: make(map[string]*interpreter.Script),
	}
	w.send(0, &frame.Ready{Warning: warning})
	for {
		idle := w.in.Buffered() == 0
		id, m, err := w.read()
		s, is := m.(*frame.Script)
		if err != nil || !is {
			return
		}
		if idle {
			w.used = w.clock()
		}
		if w.send(id, w.measured(id, s)) > smallResult {
			w.used = w.clock()
		}
	}
}

// read returns the node's next message, flushing first if it would block.
func (w *worker) read() (id uint64, m frame.Message, err error) {
	if w.in.Buffered() == 0 {
		w.flush()
	}
	return frame.Read(w.in)
}

// ask sends a request. The node sends nothing else before the response.
func (w *worker) ask(id uint64, q *frame.Request) *frame.Response {
	w.send(id, q)
	_, m, err := w.read()
	if a, is := m.(*frame.Response); err == nil && is {
		return a
	}
	return &frame.Response{Abort: true}
}

// send buffers a message, and returns how many bytes it had to encode.
func (w *worker) send(id uint64, m frame.Message) (size int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	begin := len(w.unsent)
	w.unsent = frame.Append(w.unsent, id, m)
	size = len(w.unsent) - begin
	if size > frame.SizeMax {
		tooLarge := &frame.Result{Outcome: frame.Failed, Text: "LOCKD the script's reply and changes exceed 1 MiB"}
		if result, is := m.(*frame.Result); is {
			tooLarge.Took = result.Took
		}
		w.unsent = frame.Append(w.unsent[:begin], id, tooLarge)
	}
	switch {
	case len(w.unsent) > bufferSize:
		w.flushLocked()
	case begin > 0:
	case w.timer == nil:
		w.timer = time.AfterFunc(flushDelay, w.flush)
	default:
		w.timer.Reset(flushDelay)
	}
	return size
}

// flush writes the buffered messages.
func (w *worker) flush() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.flushLocked()
}

func (w *worker) flushLocked() {
	if len(w.unsent) > 0 {
		_, _ = w.out.Write(w.unsent) // if the node has closed the pipe, the next read fails too
		w.unsent = w.unsent[:0]
		w.timer.Stop()
	}
}
