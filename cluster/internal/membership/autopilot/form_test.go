package autopilot

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// newProposer returns a replica that has just begun to ask the only other one for its promise. That
// one's last reply, to a call that asked for none, still named an earlier promise.
func newProposer(t *testing.T) (s *State, reply ReplicaReport) {
	s = newNewcomer()
	reply = ReplicaReport{Ref: ref("b"), Address: "b", Uptime: time.Hour, Promised: s.Self}
	for !s.forming.proposing {
		require.Less(t, s.now, time.Minute, "the replica does not propose")
		s.ReceiveReply("b", s.now, reply)
		s.pass(time.Second, "a", "b")
		s.Update(Facts{})
	}
	return s, reply
}

//fault:unrenewed-promise-counts
func TestOnlyARenewedPromiseCounts(t *testing.T) {
	s, reply := newProposer(t)
	_, forms := s.MayForm()
	require.False(t, forms, "it relies on a promise that might be about to expire")
	s.ReceiveReply("b", s.now, reply)
	_, forms = s.MayForm()
	require.True(t, forms, "it does not rely on a renewed promise")
}

// The node's facts show the cluster only after an fsync.
//
//fault:promise-while-forming
func TestNoPromiseWhileForming(t *testing.T) {
	s, reply := newProposer(t)
	s.ReceiveReply("b", s.now, reply)
	s.MayForm()
	s.Receive(ReplicaReport{Ref: ref("c"), Address: "0", Proposing: true})
	require.NotEqual(t, ref("c"), s.Report().Promised, "it has promised itself to another while it forms a cluster")
}

//fault:restart-forgets-established
func TestEstablishedClusterRestartsBelowItsMinimum(t *testing.T) {
	w := newWorld(0, func(string, ...any) {})
	w.restartBelowMinimum()
	require.Nil(t, w.problems, "want grants")
}

// The view changes only with a lookup, but a listing expires between two.
//
//fault:expired-listing-counts
func TestOwnListingExpires(t *testing.T) {
	s, _ := newProposer(t)
	for range viewFor {
		s.pass(time.Second, "b")
	}
	s.Advance(s.now + time.Millisecond)
	if why := s.viewObstacle(); !strings.Contains(why, "does not list this replica") {
		t.Errorf("the obstacle is %q, want the missing listing", why)
	}
}

// An existing cluster's lookups might be as slow, and it needs up to two to find this replica.
func TestSlowLookupsLengthenTheWaitForACluster(t *testing.T) {
	const took = 15 * time.Second
	s := newNewcomer()
	for began := s.now; s.obstacle() != ""; {
		require.Less(t, s.now, 10*took, s.obstacle())
		s.Advance(s.now + s.Interval)
		if s.now-began == took {
			s.Listed(began, map[string]Ownership{"a": Local}, nil)
			began = s.now
		}
	}
	require.Equal(t, 3*took+settleFor*s.Interval, s.now)
}

// If one of several names does not resolve, the answer is partial, and might omit a cluster.
//
//fault:failed-lookup-is-a-view
func TestNoClusterFormsAfterAFailedLookup(t *testing.T) {
	s, reply := newProposer(t)
	s.ReceiveReply("b", s.now, reply)
	s.Listed(s.now, map[string]Ownership{"a": Foreign, "b": Foreign}, errors.New("timeout"))
	s.Update(Facts{})
	_, forms := s.MayForm()
	require.False(t, forms, "it relies on a partial answer")
	require.Contains(t, s.Waiting(), "discovery failed: timeout")
}
