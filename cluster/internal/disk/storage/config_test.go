package storage

import (
	"math"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRaftConfig(t *testing.T) {
	o := testRaft()
	o.Notify = make(chan bool)
	c := o.config()
	require.NoError(t, raft.ValidateConfig(c))
	if c.HeartbeatTimeout != o.HeartbeatTimeout || c.ElectionTimeout != o.HeartbeatTimeout ||
		c.LeaderLeaseTimeout != o.HeartbeatTimeout {
		t.Error("three timeouts are to be one:", c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout)
	}
	if c.MaxAppendEntries != 16 || c.PreVoteDisabled || c.BatchApplyCh || c.TrailingLogs != 1024 || c.LocalID != "n1" ||
		c.NotifyCh == nil {
		t.Errorf("got %+v; want lockd's settings", c)
	}
	if c.SnapshotThreshold != math.MaxUint64 {
		t.Error("the library would take snapshots by itself")
	}

	o.SnapshotInterval, o.HeartbeatTimeout = time.Minute, 20*time.Millisecond
	c = o.config()
	require.NoError(t, raft.ValidateConfig(c))
	if c.SnapshotThreshold != 1 || c.SnapshotInterval != 30*time.Second {
		t.Errorf("got %v, %v; want a threshold of 1 and an interval of 30s", c.SnapshotThreshold, c.SnapshotInterval)
	}
}

// With raft 1.8.0's RestoreCommittedLogs, a restarted node forgets the members that were added
// since its last snapshot. The field is found by name, so that this test guards any upgrade.
func TestCommittedLogsAreNotRestored(t *testing.T) {
	o := testRaft()
	if field := reflect.ValueOf(*o.config()).FieldByName("RestoreCommittedLogs"); field.IsValid() && !field.IsZero() {
		t.Error("RestoreCommittedLogs must stay off")
	}
}

// Disk monitoring and elections change Raft's settings concurrently. Neither undoes the other's
// change.
func TestSettingsAreChangedOneAtATime(t *testing.T) {
	s := mustStorage(t, t.TempDir())
	_, own := raft.NewInmemTransport("n1")
	r, err := s.StartRaft(testRaft(), noopFSM{}, testTransport{own})
	require.NoError(t, err)
	defer func() { _ = r.Shutdown().Error() }()
	const changes = 20_000
	var both sync.WaitGroup
	both.Go(func() {
		for n := range uint64(changes) {
			if err := s.SetTrailingLogs(n); err != nil || r.ReloadableConfig().TrailingLogs != n {
				t.Errorf("trailing logs: %d, want %d: %v", r.ReloadableConfig().TrailingLogs, n, err)
				return
			}
		}
	})
	both.Go(func() {
		for n := range changes {
			d := time.Hour + time.Duration(n)*time.Second
			if err := s.SetElectionTimeout(d); err != nil || r.ReloadableConfig().ElectionTimeout.Truncate(time.Second) != d {
				t.Errorf("election timeout: %v, want %v: %v", r.ReloadableConfig().ElectionTimeout, d, err)
				return
			}
		}
	})
	both.Wait()
}

func TestTimeouts(t *testing.T) {
	timeouts := map[time.Duration]time.Duration{time.Millisecond: time.Second, time.Second: 3 * time.Second}
	for heartbeat, want := range timeouts {
		if got := WriteTimeout(heartbeat); got != want || HangTimeout(got) != 3*want {
			t.Errorf("heartbeat %v: write timeout %v, hang timeout %v", heartbeat, got, HangTimeout(got))
		}
	}
	o := testRaft()
	if got := o.config().SnapshotInterval; got < 24*time.Hour {
		t.Errorf("Raft checks every %v for snapshots that it must not take", got)
	}
}

// Reloading works at the shortest election timeout, although it briefly changes both timeouts.
func TestElectionTimeoutHasAFloor(t *testing.T) {
	s, o := mustStorage(t, t.TempDir()), testRaft()
	assert.NoError(t, s.SetElectionTimeout(time.Hour), "before Raft has started")
	_, own := raft.NewInmemTransport("n1")
	r, err := s.StartRaft(o, noopFSM{}, testTransport{own})
	require.NoError(t, err)
	defer func() { _ = r.Shutdown().Error() }()
	for _, d := range []time.Duration{time.Hour, 0} {
		err := s.SetElectionTimeout(d)
		if c := r.ReloadableConfig(); err != nil || c.ElectionTimeout != max(d, o.HeartbeatTimeout) {
			t.Errorf("set to %v: %+v, %v", d, c, err)
		}
	}
	if runs, leads := s.role(); !runs || leads {
		t.Errorf("a follower runs: %t, leads: %t", runs, leads)
	}
}
