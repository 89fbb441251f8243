package machine

import (
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

// installsMax is how many consecutive snapshots may be installed without an entry in between. More
// means that Raft is in an install loop (raft#697).
const installsMax = 5

// slowRestore is the shortest restore that can make the leader consider this node dead, because its
// heartbeats do not get through meanwhile.
const slowRestore = 2 * time.Second

const (
	// SnapshotEntries is how many small entries are applied between snapshots. Each costs memory in
	// the log's index, and time at a restart.
	SnapshotEntries = 1 << 14
	// snapshotExpansion is how many times larger than the last snapshot those entries must be, so
	// that a large state is not rewritten constantly (Ongaro's thesis, section 5.1.3).
	snapshotExpansion = 2
)

type logSize struct{ entries, bytes int64 }

// countEntry counts an applied entry, and signals when a snapshot is due.
func (m *Machine) countEntry(bytes int) {
	log := &m.sinceSnapshot
	log.entries++
	log.bytes += int64(bytes)
	bySize := log.bytes >= m.SnapshotBytes
	if bySize || log.entries >= SnapshotEntries && log.bytes >= snapshotExpansion*m.snapshotSize.Load() {
		m.dueByCount.Store(!bySize)
		m.RequestSnapshot()
	}
}

func (m *Machine) restartCount() {
	m.sinceSnapshot = logSize{}
	m.dueByCount.Store(false)
}

// TrailingEntries returns how many entries should stay in the log behind the snapshot that is due,
// or 0 if it needs none. Snapshots by count are frequent, so a follower that lags by seconds would
// often have to install one. Their entries take less than SnapshotBytes.
func (m *Machine) TrailingEntries() uint64 {
	if m.dueByCount.Load() {
		return SnapshotEntries
	}
	return 0
}

// RequestSnapshot signals that a snapshot is due.
func (m *Machine) RequestSnapshot() {
	wait.Wake(m.SnapshotDue)
}

// Snapshot implements raft.FSM. A failed node takes no snapshot, because its state may lack entries
// that Raft considers applied. Nor does a node with a mismatch, because other nodes could install
// it.
func (m *Machine) Snapshot() (raft.FSMSnapshot, error) {
	select {
	case <-m.SnapshotDue: // this snapshot satisfies every request so far
	default:
	}
	if m.Failed() {
		return nil, ErrFailed
	}
	if d := m.Mismatch(); d != nil {
		return nil, d.Why
	}
	if r := m.rejected.Load(); r != nil && r.index == m.AppliedIndex() {
		return nil, r.why // with SnapshotInterval, Raft retries even while nothing is applied
	}
	m.restartCount()
	start := time.Now()
	view := m.View()
	m.notePause(time.Since(start))
	return fsmSnapshot{view, m}, nil
}

// notePause records how long Apply was blocked.
func (m *Machine) notePause(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.counts.ApplyPauseMax = max(m.counts.ApplyPauseMax, d)
}

// Restore implements raft.FSM. It replaces the state with a snapshot, at startup or because the
// leader no longer has the entries that this node needs. Commands waiting for those entries get
// their response from the snapshot or are resent.
func (m *Machine) Restore(r io.ReadCloser) error {
	defer r.Close()
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	if m.Failed() {
		return ErrFailed
	}
	m.installs++
	//fault:raft-installs-forever false
	if m.installs > installsMax {
		return m.failWith(m.stuck())
	}
	start := time.Now()
	counted := &io.LimitedReader{R: r, N: math.MaxInt64}
	state, err := fsmbug.Restore(counted)
	if err != nil {
		return m.failWith(unreadable("snapshot", err))
	}
	m.mu.Lock()
	state.Watch(true)
	m.state = state
	clear(m.checks[:])
	m.publishLocked()
	m.counts.SnapshotsInstalled++
	d := m.Mismatch()
	if d != nil {
		m.mismatchLocked(state.Applied(), d.witness, d.Why) // a quorum must confirm the new state
	} else {
		m.replacedLocked()
	}
	m.mu.Unlock()
	m.Journal(state.Chain())
	m.restartCount()
	m.snapshotSize.Store(math.MaxInt64 - counted.N)
	m.rejected.Store(nil)
	m.Logger.Info("snapshot restored", "index", state.Applied())
	if d == nil {
		m.deliverState()
	}
	m.lastRestore = time.Since(start)
	m.notePause(m.lastRestore)
	return nil
}

// replacedLocked notifies change readers that they have missed changes.
func (m *Machine) replacedLocked() {
	m.Changes.Reset(m.state.Applied())
	m.History.Reset()
	m.keysChanged.wake()
}

// deliverState delivers what callers and listeners missed while the state changed without outcomes.
func (m *Machine) deliverState() {
	m.Callers.Restored(m.AppliedIndex(), m.lookup)
	m.Subs.restored(m)
	m.Callers.Respond(nil)
}

// stuck returns the error for an install loop, with the likely cause.
func (m *Machine) stuck() error {
	why := "Raft keeps resending them"
	if m.lastRestore > slowRestore {
		why = fmt.Sprintf("the last took %v to restore: this host or its disk is too slow for a state of this size, "+
			"and the leader times out first; give the node more CPU and restart it", m.lastRestore.Round(time.Millisecond))
	}
	return fmt.Errorf("%w: %d snapshots installed and no entry applied after any of them: %s",
		failure.ErrStuck, m.installs-1, why)
}

func (m *Machine) failWith(err error) error {
	m.Fail(err)
	return err
}

// An fsmSnapshot is a frozen state to be persisted.
type fsmSnapshot struct {
	view    *fsm.View
	machine *Machine
}

// Persist writes and verifies the snapshot. After an error, no snapshot remains.
func (f fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := f.machine.writeVerified(f.view, sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	f.machine.mu.Lock()
	defer f.machine.mu.Unlock()
	f.machine.counts.SnapshotsTaken++
	return nil
}

// Release implements raft.FSMSnapshot. There is nothing to release.
func (f fsmSnapshot) Release() {}
