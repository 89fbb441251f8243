package leader

import (
	"context"
	"sync"
)

// A progress counts a term's entries, starting with the takeover.
//
// Reads use it to confirm leadership. If an entry proposed after a read began has been applied, a
// quorum stored it in this term, so there was no other leader when the read began.
type progress struct {
	mu       sync.Mutex    // guards the fields below
	proposed int           // incremented before Raft gets the entry
	applied  int           // in proposal order
	changed  chan struct{} // closed when applied changes; nil if no read waits
}

func (p *progress) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.proposed++
}

func (p *progress) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.applied++
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

// Proposed returns how many entries this node has proposed in this term. It is at least 1, counting
// an upcoming takeover.
func (p *Proposer) Proposed() int {
	p.progress.mu.Lock()
	defer p.progress.mu.Unlock()
	return max(1, p.progress.proposed)
}

// InFlight reports whether an entry has been proposed but not yet applied.
func (p *Proposer) InFlight() bool {
	p.progress.mu.Lock()
	defer p.progress.mu.Unlock()
	return p.progress.applied < max(1, p.progress.proposed)
}

// AwaitApplied waits until this term's first n entries are applied locally. It returns false if ctx
// ends first.
func (p *Proposer) AwaitApplied(ctx context.Context, n int) bool {
	for {
		p.progress.mu.Lock()
		if p.progress.applied >= n {
			p.progress.mu.Unlock()
			return true
		}
		if p.progress.changed == nil {
			p.progress.changed = make(chan struct{})
		}
		changed := p.progress.changed
		p.progress.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
