package workload

import (
	"fmt"
	"sync"
)

// A Resource is a counter that applications increment, with a separate read and write, while they
// hold the lock. It has two copies. The fenced copy rejects a write whose token is lower than the
// highest it has seen. Its unfenced twin accepts every write, to show what the tokens prevent.
//
// Reads must carry the token too: s1 reads with token 1 and is paused, its session expires, s2
// reads with token 2, and s1 resumes and writes. If only writes had tokens, 1 would still be the
// highest. The resource would accept s1's write, and s2 would then overwrite it.
//
// A Resource is safe for concurrent use. The zero value is ready to use.
type Resource struct {
	mu    sync.Mutex // guards the fields below
	fence uint64     // the highest token seen
	tally Tally
}

// A ReadRequest identifies the reader and its token.
type ReadRequest struct {
	Client int
	Token  uint64
}

// A ReadResult is the response to a ReadRequest.
type ReadResult struct {
	Overtaken bool // the resource has seen a higher token
	Fenced    int
	Unfenced  int
}

// A WriteRequest carries the incremented counters.
type WriteRequest struct {
	Client           int
	Token            uint64
	Fenced, Unfenced int
}

// A Tally counts a resource's writes. Each write increments the value that was read, so the number
// of lost writes is the write count minus the counter. A write based on a value from before a loss
// can mask that loss, but never the first one.
type Tally struct {
	AtWork   int // the client that read last; 0 once it has written
	Fenced   int
	Taken    int // accepted writes to Fenced
	Refused  int
	Unfenced int
	Written  int // writes to Unfenced
}

// Lost returns the number of accepted writes that the fenced copy lost.
func (t Tally) Lost() int { return t.Taken - t.Fenced }

// TwinLost returns the number of writes that the unfenced twin lost.
func (t Tally) TwinLost() int { return t.Written - t.Unfenced }

// String returns a one-line summary.
func (t Tally) String() string {
	return fmt.Sprintf("unfenced twin: %d of %d updates lost; fenced: %d lost, %d refused",
		t.TwinLost(), t.Written, t.Lost(), t.Refused)
}

// Read returns both counters and raises the fence to the reader's token.
func (r *Resource) Read(by ReadRequest) (ReadResult, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	overtaken := by.Token < r.fence
	r.fence = max(r.fence, by.Token)
	r.tally.AtWork = by.Client
	return ReadResult{Overtaken: overtaken, Fenced: r.tally.Fenced, Unfenced: r.tally.Unfenced}, nil
}

// Write sets the twin's counter, and also the fenced counter unless a higher token has been seen.
func (r *Resource) Write(w WriteRequest) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tally.AtWork == w.Client {
		r.tally.AtWork = 0
	}
	r.tally.Unfenced = w.Unfenced
	r.tally.Written++
	if w.Token < r.fence {
		r.tally.Refused++
		return nil
	}
	r.fence = w.Token
	r.tally.Fenced = w.Fenced
	r.tally.Taken++
	return nil
}

// Tally returns the counts so far.
func (r *Resource) Tally() (Tally, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tally, nil
}
