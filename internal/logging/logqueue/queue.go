package logqueue

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// linesMax is the queue's capacity. lockd logs transitions, not activity, so this covers
	// minutes of trouble.
	linesMax = 1024
	// flushMax is how long Flush waits: a slow log gets the last lines, and a stalled one does not
	// keep the process from exiting.
	flushMax = time.Second
)

// A line is a record for a handler.
type line struct {
	to      slog.Handler
	ctx     context.Context
	record  slog.Record
	missing int // if nonzero, stands for that many dropped lines; record is the first
}

// report returns a record that says how many lines were dropped, at a level that the handler
// accepts.
func (l *line) report() slog.Record {
	r := slog.NewRecord(time.Now(), max(l.record.Level, slog.LevelWarn),
		"lines are missing here, because the log could not be written", 0)
	r.Add("lines", l.missing)
	return r
}

// A queue holds the lines that have not been written yet.
type queue struct {
	mu      sync.Mutex    // guards the fields below; never held while a handler is called
	lines   []line        // at most linesMax, plus one marker for dropped lines
	dropped uint64        // total number of dropped lines
	writing bool          // the writer goroutine is running
	stuck   bool          // a flush timed out, and nothing has been written since
	idle    chan struct{} // closed when the writer exits; nil until a flush waits
}

// add never blocks.
func (q *queue) add(l line) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if n := len(q.lines); n >= linesMax {
		q.dropped++
		if last := &q.lines[n-1]; last.missing > 0 {
			last.missing++
			return
		}
		l.missing = 1
	}
	q.lines = append(q.lines, l)
	if !q.writing {
		q.writing = true
		go q.write()
	}
}

// write writes until the queue is empty.
func (q *queue) write() {
	for l, any := q.next(); any; l, any = q.next() {
		if l.missing > 0 {
			l.record = l.report()
		}
		if err := l.to.Handle(l.ctx, l.record); err != nil && l.missing == 0 {
			q.mu.Lock()
			q.dropped++
			q.mu.Unlock()
		}
	}
}

// next dequeues a line. If there is none, the goroutine must exit.
func (q *queue) next() (l line, any bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stuck = false
	if len(q.lines) > 0 {
		l, q.lines[0] = q.lines[0], line{}
		q.lines = q.lines[1:]
		return l, true
	}
	q.lines, q.writing = nil, false
	if q.idle != nil {
		close(q.idle)
		q.idle = nil
	}
	return line{}, false
}

// flush waits, for at most flushMax, until the queue is empty. After a timeout, later flushes
// return immediately until a line is written: every part of a node flushes the same log on
// shutdown.
func (q *queue) flush() {
	q.mu.Lock()
	if !q.writing || q.stuck {
		q.mu.Unlock()
		return
	}
	if q.idle == nil {
		q.idle = make(chan struct{})
	}
	idle := q.idle
	q.mu.Unlock()
	timer := time.NewTimer(flushMax)
	defer timer.Stop()
	select {
	case <-idle:
	case <-timer.C:
		q.mu.Lock()
		defer q.mu.Unlock()
		q.stuck = q.writing
	}
}
