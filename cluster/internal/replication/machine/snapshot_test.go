package machine

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// Otherwise every later entry would request another snapshot.
func TestSnapshotRestartsTheByteCount(t *testing.T) {
	taker, installer := newTestMachine(t), newTestMachine(t)
	both := map[string]*testMachine{"taking": taker, "installing": installer}
	for _, m := range both {
		m.countEntry(int(m.SnapshotBytes) - 1)
	}
	installer.installSnapshotOf(taker)
	for what, m := range both {
		m.run(fsm.Check{}, openCommand(1))
		require.Empty(t, m.SnapshotDue, "a snapshot is due right after "+what+" one")
	}
	if taken, installed := taker.Counts().SnapshotsTaken, installer.Counts().SnapshotsInstalled; taken != 1 ||
		installed != 1 {
		t.Errorf("%d taken, %d installed", taken, installed)
	}
}

func TestSnapshotIsDueByCount(t *testing.T) {
	m := newTestMachine(t)
	for range 2 {
		for range SnapshotEntries - 1 {
			m.countEntry(100)
		}
		require.Empty(t, m.SnapshotDue, "a snapshot is due too early")
		require.Zero(t, m.TrailingEntries(), "a snapshot is due too early")
		m.countEntry(100)
		require.Len(t, m.SnapshotDue, 1, "no snapshot is due")
		require.EqualValues(t, SnapshotEntries, m.TrailingEntries(), "small entries are not kept")
		_, err := m.Snapshot()
		require.NoError(t, err)
	}
	m.countEntry(int(m.SnapshotBytes))
	require.Len(t, m.SnapshotDue, 1, "want a snapshot that keeps no large entries")
	require.Zero(t, m.TrailingEntries(), "want a snapshot that keeps no large entries")
}

// However many entries there are, they must outweigh the state that a snapshot would rewrite.
func TestSnapshotByCountWaitsForTwiceTheState(t *testing.T) {
	taker, installer := newTestMachine(t), newTestMachine(t)
	taker.run(fsm.Check{}, openCommand(1))
	size, err := taker.View().WriteTo(io.Discard)
	require.NoError(t, err)
	installer.installSnapshotOf(taker)
	for what, m := range map[string]*testMachine{"taking": taker, "installing": installer} {
		for range SnapshotEntries {
			m.countEntry(0)
		}
		m.countEntry(2*int(size) - 1)
		require.Empty(t, m.SnapshotDue, "a snapshot is due too early after "+what+" one")
		m.countEntry(1)
		require.Len(t, m.SnapshotDue, 1, "no snapshot is due after "+what+" one")
	}
}

// On a busy node, Raft applies more entries before it takes the requested snapshot. They must not
// cause a second one, which would truncate the log under a follower that is installing the first.
func TestSnapshotSatisfiesEarlierRequests(t *testing.T) {
	m := newTestMachine(t)
	m.countEntry(int(m.SnapshotBytes))
	<-m.SnapshotDue
	m.run(fsm.Check{}, openCommand(1))
	_, err := m.Snapshot()
	require.NoError(t, err)
	require.Empty(t, m.SnapshotDue, "a second snapshot is due")
}

// A snapshot completes waiting commands, and no Reading from before it counts.
//
//fault:snapshot-forgets-its-entries
func TestEntryAfterASnapshot(t *testing.T) {
	m, ahead := newTestMachine(t), newTestMachine(t)
	m.run(fsm.Check{}, openCommand(1))
	ahead.run(fsm.Check{}, openCommand(1))
	m.installSnapshotOf(ahead)
	if m.restored != 1 || len(m.responded) != 2 {
		t.Errorf("responses were collected %d times, and delivered %d times", m.restored, len(m.responded))
	}
	m.SetProposing(true)
	out := m.run(fsm.Check{}, api.Command{Op: api.OpTakeover, Nonce: api.Nonce{Hi: 8, Lo: 1}}).(*Applied)
	if out.LastStamped != ahead.AppliedIndex() || len(out.Costs) != 1 {
		t.Errorf("got %+v; want the snapshot's index, and one cost", out)
	}
}

func TestFailedMachineDoesNotShareItsState(t *testing.T) {
	m := newTestMachine(t)
	m.Fail(failure.ErrStorage)
	_, err := m.Snapshot()
	assert.ErrorIs(t, err, ErrFailed, "Snapshot")
	assert.ErrorIs(t, m.Restore(io.NopCloser(strings.NewReader(""))), ErrFailed, "Restore")
	require.Nil(t, m.ViewAt(0), "it serves reads")
}

// A slowFile takes a minute to deliver its first byte.
type slowFile struct {
	discard
	started, closed bool
}

func (f *slowFile) Read(b []byte) (int, error) {
	if !f.started {
		f.started = true
		time.Sleep(time.Minute)
	}
	return f.discard.Read(b)
}

func (f *slowFile) Close() error {
	f.closed = true
	return nil
}

func TestSlowRestoreIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, file := newTestMachine(t), new(slowFile)
		_, err := m.View().WriteTo(file)
		require.NoError(t, err)
		require.NoError(t, m.Restore(struct{ io.ReadCloser }{file}))
		require.True(t, file.closed, "the file is still open")
		_, err = m.Snapshot() // a shorter pause
		require.NoError(t, err)
		if pause := m.Counts().ApplyPauseMax; pause != time.Minute || !strings.Contains(m.stuck().Error(), "1m0s") {
			t.Errorf("the longest pause is %v; an install loop would say: %v", pause, m.stuck())
		}
	})
}

// An operator would wipe a directory that is reported as corrupt.
func TestDataOfAnotherBuildIsNotCorrupt(t *testing.T) {
	for cause, corrupt := range map[error]bool{api.ErrLevel: false, api.ErrFormat: false, io.ErrUnexpectedEOF: true} {
		err := unreadable("snapshot", cause)
		if !errors.Is(err, cause) || errors.Is(err, failure.ErrCorrupt) != corrupt {
			t.Errorf("got %v; want %v, and corrupt: %t", err, cause, corrupt)
		}
	}
}
