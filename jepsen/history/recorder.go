package history

import (
	"sync"
	"time"
)

// A Recorder records a history, timing all operations on one clock. It is safe for concurrent use.
type Recorder struct {
	start time.Time
	now   func() int64

	mu   sync.Mutex // guards the fields below
	each func(Op)
	ops  History
	n    int
}

// NewRecorder starts a history now.
func NewRecorder() *Recorder {
	start := time.Now()
	return &Recorder{start: start, now: func() int64 { return int64(time.Since(start)) }, each: func(Op) {}}
}

// RecordEach starts a history that outlives its process. It passes every operation to each twice:
// at the call, with an unknown outcome, and at the return. LoadEach reads the result. Timestamps
// come from HostClock, so histories of several processes can be merged.
func RecordEach(each func(Op)) *Recorder {
	return &Recorder{start: time.Now(), now: HostClock, each: each}
}

// Began returns the wall-clock time at which the history began.
func (r *Recorder) Began() time.Time { return r.start }

// Now returns the time on the history's clock: nanoseconds since the start or, after RecordEach,
// HostClock.
func (r *Recorder) Now() int64 { return r.now() }

// Call assigns the operation an ID and records the current time as its call time.
func (r *Recorder) Call(o Op) *Op {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.n++
	o.ID = r.n
	o.Status = Unknown
	o.Call = r.now()
	r.each(o)
	return &o
}

// Return records the operation's outcome and, unless that is unknown, its return time. Call it
// immediately after the response arrives.
func (r *Recorder) Return(o *Op, status Status, code string) {
	o.Status, o.Code = status, code
	if status != Unknown {
		o.Return = r.now()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ops = append(r.ops, *o)
	r.each(*o)
}

// Len returns the number of operations so far.
func (r *Recorder) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.ops)
}

// History returns the operations so far, in the order of their calls.
func (r *Recorder) History() History {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := append(History(nil), r.ops...)
	h.Sort()
	return h
}
