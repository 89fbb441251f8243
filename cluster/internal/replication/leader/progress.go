package leader

import (
	"context"
	"sync"
)

// A progress counts the entries of a term, from the takeover on.
//
// Reads use it, since an entry that this node has proposed after a read began, and has applied, shows that no other
// node led when the read began: a majority has stored it in this term.
type progress struct {
	mu       sync.Mutex    // guards the fields below
	proposed int           // before raft gets the entry
	applied  int           // in the order of the proposals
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

// Proposed returns how many entries this node has proposed in this term. It is at least 1: the takeover will follow.
func (p *Proposer) Proposed() int {
	p.progress.mu.Lock()
	defer p.progress.mu.Unlock()
	return max(1, p.progress.proposed)
}

// InFlight reports whether an entry is proposed and not applied yet.
func (p *Proposer) InFlight() bool {
	p.progress.mu.Lock()
	defer p.progress.mu.Unlock()
	return p.progress.applied < max(1, p.progress.proposed)
}

// AwaitApplied returns true when the first n entries of this term are applied here, and false if ctx ends before.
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
