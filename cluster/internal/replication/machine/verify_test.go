package machine

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

func (m *testMachine) persist(sink raft.SnapshotSink) error {
	frozen, err := m.Snapshot()
	if err != nil {
		return err
	}
	return frozen.Persist(sink)
}

//fault:unrestorable-snapshot-kept
func TestUnrestorableSnapshotIsDiscarded(t *testing.T) {
	for name, repair := range map[string]func(*testMachine){
		"a later snapshot": func(m *testMachine) {
			m.state = fsm.New()
			m.run(fsm.Check{}, openCommand(1))
			require.NoError(t, m.persist(new(discard)))
		},
		"the leader's": func(m *testMachine) { m.installSnapshotOf(newTestMachine(t)) },
	} {
		m, alarms := newTestMachine(t), 0
		m.Alarm = func(string, ...any) { alarms++ }
		m.state = fsm.NewAt(api.LevelLatest + 1) // which Restore rejects
		for range 2 {
			m.countEntry(int(m.SnapshotBytes))
			var sink discard
			require.ErrorIs(t, m.persist(&sink), fsmbug.Err)
			require.True(t, sink.canceled, "the snapshot was kept")
			require.Zero(t, m.Counts().SnapshotsTaken, "the snapshot was kept")
			require.Positive(t, m.snapshotSize.Load(), "its size does not delay the next attempt")
			_, err := m.Snapshot()
			assert.ErrorIs(t, err, fsmbug.Err, "a second attempt at the same state")
			m.run(fsm.Check{})
			require.Empty(t, m.SnapshotDue, "the next entry causes another attempt")
		}
		assert.ErrorIs(t, m.Unrestorable(), fsmbug.Err)
		require.NoError(t, m.failure)
		require.Equal(t, 1, alarms, "want a node that keeps running, and one alarm")
		repair(m)
		assert.NoError(t, m.Unrestorable(), name)
	}
}

func TestFullDiskIsNoBug(t *testing.T) {
	m := newTestMachine(t)
	assert.ErrorIs(t, m.persist(&discard{err: io.ErrShortWrite}), io.ErrShortWrite)
	assert.NoError(t, m.Unrestorable())
}

func TestPanicInASnapshotSparesTheProcess(t *testing.T) {
	m := newTestMachine(t)
	m.Alarm = func(string, ...any) {}
	assert.ErrorIs(t, m.writeVerified(new(fsm.View), new(bytes.Buffer)), fsmbug.Err)
}

// The node has failed before any reader can get the partly modified state.
func TestPanicIsNotCorruption(t *testing.T) {
	m := newTestMachine(t)
	m.run(fsm.Check{}, openCommand(1))
	fail := m.Fail
	m.Fail = func(err error) {
		require.False(t, m.mu.TryLock(), "the state is readable")
		fail(err)
	}
	m.index-- // out of order
	m.run(fsm.Check{}, api.Command{Op: api.OpRenew, Session: 1, Identity: "billing"})
	require.ErrorIs(t, m.failure, fsmbug.Err)
	if text := m.failure.Error(); errors.Is(m.failure, failure.ErrCorrupt) || !strings.Contains(text, failure.AdviceBug) ||
		!strings.Contains(text, `renew session=1 identity="billing"`) {
		t.Errorf("got %q; want a bug, with the command and advice", text)
	}
}

// A program's heap is collected for the sake of a copy only if that is a large part of it.
func TestOnlyALargeCopyForcesCollections(t *testing.T) {
	forced := func() uint64 {
		sample := []metrics.Sample{{Name: "/gc/cycles/forced:gc-cycles"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	content := make([]byte, 64<<20)
	runtime.GC() // measures the live heap
	for size, want := range map[int]uint64{100: 0, len(content): 2} {
		before := forced()
		makeRoom(bytes.NewReader(content[:size]))()
		if got := forced() - before; got != want {
			t.Errorf("a snapshot of %d bytes: %d collections, want %d", size, got, want)
		}
	}
}
