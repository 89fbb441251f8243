package membership

import (
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// A step excludes other changes however long it takes. So does a half-done change, for a while
// between steps.
func TestChangeLock(t *testing.T) {
	var c ChangeLock
	take := func(change uint64, now time.Duration, want bool) {
		t.Helper()
		if other, taken := c.Acquire(api.Nonce{Hi: change}, map[uint64]string{1: "one", 2: "two"}[change],
			now); taken != want || !want && other != "one" {
			t.Errorf("at %v: %q, %t", now, other, taken)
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

func TestFailureDetector(t *testing.T) {
	// a is the leader. Capital letters are voters, and a dash marks a dead node.
	nodes := func(text string) (all planner.Nodes) {
		for _, id := range strings.Fields(text) {
			name := strings.ToLower(strings.TrimPrefix(id, "-"))
			all = append(all, planner.Node{Ref: member.Ref{ID: name}, Voter: !strings.Contains(id, name), Alive: id[0] != '-'})
		}
		return all
	}
	w := &failureDetector{alive: make(map[string]time.Duration), since: 10 * time.Second, checked: 10 * time.Second}
	for _, c := range []struct {
		at         time.Duration
		now, wants string
	}{
		{11 * time.Second, "A -B C s", ""}, // it has just become the leader
		{20 * time.Second, "A B C s", ""},
		{22 * time.Second, "A -B C s", ""},
		{24 * time.Second, "A -B C s", ""},
		{25 * time.Second, "A -B C -s", ""}, // the spare is dead, too
		{25 * time.Second, "A -B C s", "promote s"},
		{26 * time.Second, "A -B C s", "promote s"},
		{27 * time.Second, "A -B C S", "remove b"}, // even if another leader started it
		{28 * time.Second, "A C S", ""},
		// This process was paused, and the spare is the first to make contact.
		{40 * time.Second, "A -B C s", ""},
		{42500 * time.Millisecond, "A -B C s", ""}, // not a pause yet
		{45 * time.Second, "A -B C s", "promote s"},
		{48 * time.Second, "A -B C s", ""}, // a short pause
	} {
		got := ""
		if dead, change := w.next(nodes(c.now), c.at, 5*time.Second); dead != "" {
			got = string(change.Action) + " " + change.ID
		}
		if got != c.wants {
			t.Errorf("at %v, %s: %q, want %q", c.at, c.now, got, c.wants)
		}
	}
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
		got := rankSuccessors("a", slices.Clone(voters), applied)
		if len(got) != 2 || got[0].ID != first {
			t.Errorf("%v; want %s first", got, first)
		}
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
	if err := m.await(fullLog{}); !errors.Is(err, raftlog.ErrFull) || !errors.Is(failure, raftlog.ErrFull) {
		t.Errorf("await returned %v, and the node failed with %v", err, failure)
	}
}

// A refused connection means that the leader's process has exited; an accepted one does not.
func TestHasExited(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	current := &leader.Leader{ID: "a", Address: l.Addr().String()}
	if New(t.Context(), Options{HeartbeatTimeout: 20 * time.Millisecond}).hasExited(t.Context(), current) {
		t.Error("a leader that accepts connections counts as exited")
	}
	l.Close()
	if !New(t.Context(), Options{HeartbeatTimeout: time.Minute}).hasExited(t.Context(), current) {
		t.Error("a leader that refuses connections does not count as exited")
	}
}
