package machine

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
)

// checksKept is how many hashes a node remembers, to compare them with other nodes: those of a second under load, in
// 64 KiB. The 64 of package fsm are those of some milliseconds, less than a question takes.
const checksKept = 4096

// A Doubt is that this node and another one disagree about the outcomes up to an entry. It never changes.
type Doubt struct {
	Why     error
	Settled chan struct{} // closed when a majority has agreed with this node
	// from is the entry from which on the agreement of others counts.
	from fsm.Index
	// witness is false if only the log says that this node is wrong, and this node has read the entry from its log at a
	// start: then others must say what was answered when the entry was committed.
	witness bool
}

// A Statement is what a node says about the outcomes up to an entry.
type Statement struct {
	fsm.Check
	Witness bool // see Doubt
}

// Doubt returns the present doubt, or nil. While there is one, this node applies entries and answers nobody.
func (m *Machine) Doubt() *Doubt { return m.doubt.Load() }

// SetLogged tells which entries were in the log when the node started: those up to last.
func (m *Machine) SetLogged(last uint64) { m.logged.Store(last) }

// doubtLocked begins a doubt, or extends the present one.
func (m *Machine) doubtLocked(from fsm.Index, witness bool, why error) {
	d := &Doubt{Why: why, Settled: make(chan struct{}), from: from, witness: witness}
	if earlier := m.doubt.Load(); earlier != nil {
		d.Why, d.Settled = earlier.Why, earlier.Settled
		d.from, d.witness = max(from, earlier.from), witness && earlier.witness
	}
	m.doubt.Store(d)
	wait.Wake(m.doubted)
}

// doubtAnswer begins a doubt because the leader has answered a command of this node otherwise than this node would.
func (m *Machine) doubtAnswer(at fsm.Index, why error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.doubtLocked(at, true, fmt.Errorf("a node has diverged: %w", why))
	return m.Doubt().Why
}

// verifyLocked compares the hash of outcomes that the leader put into the entry at an index with this node's own hash.
func (m *Machine) verifyLocked(at fsm.Index, c fsm.Check) {
	own, known := m.hashLocked(c.Index)
	switch d := m.doubt.Load(); {
	case !known:
	//fault:divergence-ignored false
	case own != c.Hash:
		m.doubtLocked(c.Index, uint64(at) > m.logged.Load(),
			fmt.Errorf("a node has diverged: the outcomes up to entry %d hash to %016x here, to %016x at the leader", c.Index, own, c.Hash))
	case d != nil && !d.witness && c.Index >= d.from:
		// A later leader had the same outcomes as this node. So they were answered.
		after := *d
		after.witness = true
		m.doubt.Store(&after)
	}
}

// hashLocked returns the hash after an entry; false if this node has not applied it, or long ago.
func (m *Machine) hashLocked(i fsm.Index) (uint64, bool) {
	if c := m.checks[i%checksKept]; c.Index == i && i > 0 {
		return c.Hash, true
	}
	return m.state.ChainAt(i)
}

// Compare compares what another node says with this node's own state, and returns what this node says: about the same
// entry, or if it does not know that one, about the last that it has applied. If they disagree, this node is in doubt, too.
func (m *Machine) Compare(node string, other fsm.Check) Statement {
	m.mu.Lock()
	defer m.mu.Unlock()
	said := m.state.Chain()
	if own, known := m.hashLocked(other.Index); known {
		said = fsm.Check{Index: other.Index, Hash: own}
		if own != other.Hash {
			m.doubtLocked(other.Index, true,
				fmt.Errorf("a node has diverged: the outcomes up to entry %d hash to %016x here, to %016x at node %s", other.Index, own, other.Hash, node))
		}
	}
	d := m.doubt.Load()
	return Statement{said, d == nil || d.witness}
}

// agrees tells whether this node had the same hash as another one; false, false if it does not know.
func (m *Machine) agrees(other fsm.Check) (same, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	own, known := m.hashLocked(other.Index)
	return known && own == other.Hash, known
}

// settle ends the doubt, if it is not about an entry after the one up to which a majority agrees. To callers and listeners
// it is as if a snapshot had been installed in place of the entries that were applied meanwhile.
func (m *Machine) settle(agreed fsm.Index) bool {
	m.turn.Lock()
	defer m.turn.Unlock()
	m.mu.Lock()
	d := m.doubt.Load()
	if d == nil || agreed < d.from {
		m.mu.Unlock()
		return d == nil
	}
	m.doubt.Store(nil)
	m.replacedLocked()
	m.mu.Unlock()
	m.deliverState()
	close(d.Settled)
	m.RequestSnapshot() // so that the next start does not meet the disputed entry again
	return true
}
