package membership

import (
	"net"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm/api"
)

// A step excludes other changes however long it takes. So does a half-done change, for a while
// between steps.
func TestChangeLock(t *testing.T) {
	var c ChangeLock
	take := func(change uint64, now time.Duration, want bool) {
		t.Helper()
		name := map[uint64]string{1: "one", 2: "two"}[change]
		other, taken := c.Acquire(api.Nonce{Hi: change}, name, now)
		require.Equal(t, want, taken, "whether change %s gets the lock at %v", name, now)
		if !want {
			require.Equal(t, "one", other, "the change that holds the lock at %v", now)
		}
	}
	take(1, 0, true)
	take(2, time.Hour, false) // the step is still in progress
	take(1, time.Hour, true)  // a retry
	c.Release(false, time.Hour)
	take(2, 2*time.Hour, false)
	c.Release(false, 2*time.Hour)
	take(2, 2*time.Hour, true)
	c.Release(false, 2*time.Hour)
	take(1, 2*time.Hour, true)
	c.Release(true, 2*time.Hour)
	take(2, 2*time.Hour+lockRetention/2, false) // its next step will come
	take(2, 2*time.Hour+lockRetention, true)    // its node was lost
}

// The voter with the highest applied index comes first. Silent nodes and non-voters are omitted.
func TestSuccessors(t *testing.T) {
	var voters []member.Member
	for _, id := range []string{"a", "b", "c", "d"} {
		voters = append(voters, member.Member{ServerAddress: member.ServerAddress{Ref: member.Ref{ID: id}}})
	}
	for first, applied := range map[string]map[string]api.Index{
		"b": {"a": 9, "b": 7, "c": 3, "stranger": 1 << 40}, "c": {"b": 3, "c": 7},
	} {
		got := rankSuccessors("a", slices.Clone(voters), nil, applied)
		require.Len(t, got, 2, "the successors for %v", applied)
		require.Equal(t, first, got[0].ID, "the first successor for %v", applied)
	}
}

// A fullLog is a membership change that did not fit in the leader's log.
type fullLog struct{ raft.IndexFuture }

func (fullLog) Error() error { return raftlog.ErrFull }

// Raft uses a new configuration even if it could not write it. Such a leader stops, and has the old
// configuration when it restarts.
func TestUnwrittenChangeStopsTheLeader(t *testing.T) {
	var failure error
	m := New(t.Context(), Options{Fail: func(err error) { failure = err }})
	require.ErrorIs(t, m.await(fullLog{}), raftlog.ErrFull, "the change's result")
	require.ErrorIs(t, failure, raftlog.ErrFull, "why the node failed")
}

// A refused connection means that the leader's process has exited; an accepted one does not.
func TestHasExited(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	current := &leader.Leader{ID: "a", Address: l.Addr().String()}
	hasExited := func(timeout time.Duration) bool {
		m := New(t.Context(), Options{HeartbeatTimeout: timeout, Peers: peers.New(peers.Options{})})
		return m.hasExited(t.Context(), current)
	}
	require.False(t, hasExited(20*time.Millisecond), "a leader that accepts connections counts as exited")
	l.Close()
	require.True(t, hasExited(time.Minute), "a leader that refuses connections does not count as exited")
}
