package machine

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

// checksKept is how many hashes a node retains for comparison with other nodes: a second's worth
// under load, in 64 KiB. The 64 in package fsm cover a few milliseconds, less than a round trip.
const checksKept = 4096

// A Mismatch records that this node and another disagree about the outcomes up to an entry. It is
// immutable.
type Mismatch struct {
	Why      error
	Resolved chan struct{} // closed when a quorum has agreed with this node
	// from is the first index at which another node's agreement counts.
	from api.Index
	// witness is false if the disputed hash was in this node's log at startup, so that an earlier
	// process might have accepted it, and no later hash in the log has matched.
	witness bool
}

// A Statement is a node's outcome hash up to an entry.
type Statement struct {
	fsm.Check
	Witness bool // see Mismatch
}

// Mismatch returns the unresolved mismatch, or nil. While there is one, this node applies entries
// but withholds responses.
func (m *Machine) Mismatch() *Mismatch { return m.mismatch.Load() }

// SetLogged records the last index that was in the log at startup.
func (m *Machine) SetLogged(last uint64) { m.logged.Store(last) }

// mismatchLocked records a mismatch, or extends the current one.
func (m *Machine) mismatchLocked(from api.Index, witness bool, why error) {
	d := &Mismatch{Why: why, Resolved: make(chan struct{}), from: from, witness: witness}
	if earlier := m.mismatch.Load(); earlier != nil {
		d.Why, d.Resolved = earlier.Why, earlier.Resolved
		d.from, d.witness = max(from, earlier.from), witness && earlier.witness
	}
	m.mismatch.Store(d)
	wait.Wake(m.mismatched)
}

// responseMismatch records that the leader's response to a local command differs from this node's.
func (m *Machine) responseMismatch(at api.Index, why error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mismatchLocked(at, true, fmt.Errorf("a node has diverged: %w", why))
	return m.Mismatch().Why
}

// verifyLocked compares the leader's outcome hash c, from the entry at index at, with this node's.
func (m *Machine) verifyLocked(at api.Index, c fsm.Check) {
	own, known := m.hashLocked(c.Index)
	switch d := m.mismatch.Load(); {
	case !known:
	//fault:divergence-ignored false
	case own != c.Hash:
		// A node that has not applied the entry at does not know yet that its hash is disputed.
		m.mismatchLocked(at, uint64(at) > m.logged.Load(),
			fmt.Errorf("a node has diverged: the outcomes up to entry %d hash to %016x here, to %016x at the leader",
				c.Index, own, c.Hash))
	case d != nil && !d.witness && c.Index >= d.from:
		// A later leader had the same outcomes as this node, so clients did receive them.
		after := *d
		after.witness = true
		m.mismatch.Store(&after)
	}
}

// hashLocked returns the outcome hash at index i, or false if that entry is not applied yet or is
// too old.
func (m *Machine) hashLocked(i api.Index) (uint64, bool) {
	if c := m.checks[i%checksKept]; c.Index == i && i > 0 {
		return c.Hash, true
	}
	return m.state.ChainAt(i)
}

// Compare returns this node's hash at the index of another node's or, if that is unknown, at its
// last applied index. If the hashes differ and that node is a voter, it records a mismatch.
func (m *Machine) Compare(node string, voter bool, other fsm.Check) Statement {
	m.mu.Lock()
	defer m.mu.Unlock()
	statement := m.state.Chain()
	if own, known := m.hashLocked(other.Index); known {
		statement = fsm.Check{Index: other.Index, Hash: own}
		if voter && own != other.Hash {
			m.mismatchLocked(other.Index, true,
				fmt.Errorf("a node has diverged: the outcomes up to entry %d hash to %016x here, to %016x at node %s",
					other.Index, own, other.Hash, node))
		}
	}
	d := m.mismatch.Load()
	return Statement{statement, d == nil || d.witness}
}

// agrees reports whether this node had the same hash as other, and whether it has a hash at that
// index at all.
func (m *Machine) agrees(other fsm.Check) (same, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	own, known := m.hashLocked(other.Index)
	return known && own == other.Hash, known
}

// resolve clears the mismatch, unless it concerns an entry after agreed, the index up to which a
// quorum agrees. To callers and listeners it looks as if a snapshot had replaced the entries
// applied in the meantime.
func (m *Machine) resolve(agreed api.Index) bool {
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	m.mu.Lock()
	d := m.mismatch.Load()
	if d == nil || agreed < d.from {
		m.mu.Unlock()
		return d == nil
	}
	m.mismatch.Store(nil)
	m.replacedLocked()
	m.mu.Unlock()
	m.deliverState()
	close(d.Resolved)
	m.RequestSnapshot() // so that a restart does not replay the disputed entry
	return true
}
