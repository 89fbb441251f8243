package logqueue

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// linesMax is how many lines wait. lockd logs changes, not activity: so many are the log
	// of minutes of trouble.
	linesMax = 1024
	// flushMax is how long Flush waits: a slow log gets the last lines, and one that cannot be
	// written does not keep a process from ending.
	flushMax = time.Second
)

// A line is a record for a handler.
type line struct {
	to      slog.Handler
	ctx     context.Context
	record  slog.Record
	missing int // not 0: this line stands for as many that were dropped; record is the first
}

// report says how many lines are missing. Its level is one at which the handler takes records.
func (l *line) report() slog.Record {
	r := slog.NewRecord(time.Now(), max(l.record.Level, slog.LevelWarn), "lines are missing here, because the log could not be written", 0)
	r.Add("lines", l.missing)
	return r
}

// A queue has the lines that are not written yet.
type queue struct {
	mu      sync.Mutex    // guards the fields below; never held while a handler is called
	lines   []line        // at most linesMax, and one that stands for those that were dropped
	dropped uint64        // how many there were
	writing bool          // there is a goroutine that writes
	stuck   bool          // a flush has waited in vain, and no line was written since
	idle    chan struct{} // closed when it ends; nil if nobody waits for that
}

// add does not wait.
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

// write writes until there are no lines.
func (q *queue) write() {
	for l, any := q.next(); any; l, any = q.next() {
		if l.missing > 0 {
			l.record = l.report()
		}
		_ = l.to.Handle(l.ctx, l.record) // slog ignores the error, too
	}
}

// next removes the first line. If there is none, the goroutine must end.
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

// flush waits until nothing is left to write, for flushMax at most. If that was in vain, the next ones do not wait, unless a line was written:
// all parts of a node flush the same log when they end.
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
