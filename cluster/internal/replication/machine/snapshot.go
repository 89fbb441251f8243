package machine

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
)

// installsMax is how many snapshots may be installed in a row without an entry in between. More
// than that means that raft installs snapshots for ever (raft#697).
const installsMax = 5

// slowRestore is the shortest time after which a leader may take a node that is restoring a snapshot, and
// whose heartbeats do not get through, for dead.
const slowRestore = 2 * time.Second

// addLogBytes counts the bytes of log since the last snapshot, and signals when the next one is
// due.
func (m *Machine) addLogBytes(bytes int) {
	if m.bytesSinceSnapshot += int64(bytes); m.bytesSinceSnapshot >= m.SnapshotBytes {
		m.RequestSnapshot()
	}
}

// RequestSnapshot signals that a snapshot is due.
func (m *Machine) RequestSnapshot() {
	wait.Wake(m.SnapshotDue)
}

// Snapshot implements raft.FSM. A node that has failed takes no snapshot: its state may lack
// entries that raft considers applied. A node in doubt takes none, because others may get it.
func (m *Machine) Snapshot() (raft.FSMSnapshot, error) {
	if m.Failed() {
		return nil, ErrFailed
	}
	if d := m.Doubt(); d != nil {
		return nil, d.Why
	}
	m.bytesSinceSnapshot = 0
	start := time.Now()
	view := m.View()
	m.notePause(time.Since(start))
	return fsmSnapshot{view, m}, nil
}

// notePause records for how long no entry could be applied.
func (m *Machine) notePause(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.counts.ApplyPauseMax = max(m.counts.ApplyPauseMax, d)
}

// Restore implements raft.FSM. It replaces the state by a snapshot: at start, or because this node
// was so far behind that the leader no longer has the entries it needs. Commands that wait for one
// of those entries are answered from the snapshot or sent again.
func (m *Machine) Restore(r io.ReadCloser) error {
	defer r.Close()
	m.turn.Lock()
	defer m.turn.Unlock()
	if m.Failed() {
		return ErrFailed
	}
	if m.installs++; m.installs > installsMax {
		return m.failWith(m.stuck())
	}
	start := time.Now()
	state, err := fsm.Restore(r)
	if err != nil {
		return m.failWith(unreadable("snapshot", err))
	}
	m.mu.Lock()
	state.Watch(true)
	m.state = state
	clear(m.checks[:])
	m.publishLocked()
	m.counts.SnapshotsInstalled++
	d := m.Doubt()
	if d != nil {
		m.doubtLocked(state.Applied(), d.witness, d.Why) // the others must agree with the new state
	} else {
		m.replacedLocked()
	}
	m.mu.Unlock()
	m.Journal(state.Chain())
	m.bytesSinceSnapshot, m.term = 0, 0
	m.Logger.Info("snapshot restored", "index", state.Applied())
	if d == nil {
		m.deliverState()
	}
	m.lastRestore = time.Since(start)
	m.notePause(m.lastRestore)
	return nil
}

// replacedLocked tells readers of changes that the state has changed without them.
func (m *Machine) replacedLocked() {
	m.Changes.Reset(m.state.Applied())
	m.keysChanged.wake()
}

// deliverState gives callers and listeners what they have missed because the state has changed without outcomes.
func (m *Machine) deliverState() {
	m.Callers.Restored(m.AppliedIndex(), m.lookup)
	m.Subs.restored(m)
	m.Callers.Answer(nil)
}

// stuck says why the installs do not end, as far as it is known here.
func (m *Machine) stuck() error {
	why := "raft sends them again and again"
	if m.lastRestore > slowRestore {
		why = fmt.Sprintf("the last took %v to restore: this machine or its disk is too slow for so large a state, "+
			"and the leader gives up before that; give it more processor time, then start it again", m.lastRestore.Round(time.Millisecond))
	}
	return fmt.Errorf("%w: %d snapshots installed and no entry applied after any of them: %s", failure.ErrStuck, m.installs-1, why)
}

func (m *Machine) failWith(err error) error {
	m.Fail(err)
	return err
}

// An fsmSnapshot is a frozen state that is to be written into a snapshot.
type fsmSnapshot struct {
	view *fsm.View
	of   *Machine
}

// Persist writes the snapshot. After an error there is none.
func (f fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := f.view.WriteTo(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	f.of.mu.Lock()
	defer f.of.mu.Unlock()
	f.of.counts.SnapshotsTaken++
	return nil
}

// Release implements raft.FSMSnapshot. There is nothing to release.
func (f fsmSnapshot) Release() {}
