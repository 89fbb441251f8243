package autopilot

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
)

//fault:silent-spare-is-upgraded
//fault:stalled-spare-is-forgotten
func TestSpareLevels(t *testing.T) {
	s := newLeader(Config{Level: newer}, "a", "b", "silent-member")
	listed := []string{"a", "b", "silent-member", "old", "paused", "starting", "left"}
	report := func(id string, change func(*ReplicaReport)) {
		r := s.reportOf(id)
		r.Level = older
		change(&r)
		s.Receive(r)
	}
	report("gone", func(*ReplicaReport) {})
	s.pass(listingLag*time.Second, listed...)
	report("paused", func(r *ReplicaReport) { r.Level = newer })
	report("left", func(r *ReplicaReport) { r.Leaving = LeavingNow })
	report("stalled-unlisted", func(*ReplicaReport) {})
	s.pass((freshFor+1)*time.Second, listed...)
	report("b", func(*ReplicaReport) {})
	report("old", func(*ReplicaReport) {})
	report("old", func(r *ReplicaReport) { r.Address = "alias" })
	report("unlisted", func(r *ReplicaReport) { r.Level = newer })

	all, complete := s.SpareLevels()
	assert.True(t, complete)
	assert.Equal(t, []admin.NodeLevel{
		{ID: "old", Latest: older}, {ID: "paused"}, {ID: "stalled-unlisted", Latest: older}, {ID: "starting"},
		{ID: "unlisted", Latest: newer},
	}, all)
}

// Discovery can omit a spare, which then needs time to find the leader.
//
//fault:new-leader-knows-all-spares
func TestSpareLevelsAreIncompleteAfterABreak(t *testing.T) {
	elect := func(s *State) {
		s.term = nil
		s.Update(s.facts)
	}
	for name, interrupt := range map[string]func(*State){"an election": elect, "a pause": (*State).Paused} {
		s := newLeader(Config{}, "a")
		interrupt(s)
		s.pass(settleFor*time.Second, "a")
		_, complete := s.SpareLevels()
		require.False(t, complete, name)
		s.pass(time.Second, "a")
		_, complete = s.SpareLevels()
		require.True(t, complete, name)
	}
}
