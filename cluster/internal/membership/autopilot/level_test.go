package autopilot

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

const older, newer = api.LevelFirst, api.LevelFirst + 1

//fault:recovery-takes-the-builds-level
func TestLevelOfSuccessor(t *testing.T) {
	for name, c := range map[string]struct {
		keepsLog            bool
		ended, common, want api.Level
	}{
		"a recovery finalizes nothing":  {true, older, newer, older},
		"nor does it lower the level":   {true, newer, older, newer},
		"no log, and newer builds":      {false, older, newer, older},
		"no log, and older builds":      {false, newer, older, older},
		"an ending from a former fleet": {false, 0, newer, newer},
	} {
		s := newNewcomer()
		if c.keepsLog {
			s = newSurvivor()
		}
		s.Receive(ReplicaReport{Ref: ref("b"), Address: "b", Endings: []member.Ending{{Cluster: lost, Level: c.ended}}})
		assert.Equal(t, c.want, s.initialLevel(c.common), name)
	}
}

// The replica that is told of the loss can be a newcomer, which has never had a roster.
func TestEndingHasTheHighestKnownLevel(t *testing.T) {
	s := newNewcomer()
	s.Receive(ReplicaReport{Ref: ref("b"), Address: "b", Cluster: lost, Roster: &Roster{Level: newer}})
	for range 2 {
		s.Receive(ReplicaReport{Ref: ref("c"), Address: "c", Endings: []member.Ending{{Cluster: lost, Level: older}}})
		assert.Equal(t, newer, s.Report().Endings[0].Level)
	}
}

//fault:old-build-recovers
func TestOldBuildDoesNotRecover(t *testing.T) {
	survivor, newcomer := newSurvivor(), newNewcomer()
	survivor.Level, newcomer.Level, newcomer.Self = older, older, ref("b")
	survivor.End(member.Ending{Cluster: lost, Level: newer})
	survivor.pass(time.Minute, "a")
	newcomer.pass(time.Minute, "a")
	newcomer.Receive(survivor.Report())
	for _, s := range []*State{survivor, newcomer} {
		_, forms := s.MayForm()
		require.False(t, forms, "it forms a cluster")
		assert.Contains(t, s.Waiting(), "too old")
		assert.Contains(t, s.Unready(), "too old")
	}
	assert.True(t, survivor.needsDirectory(), "it has given up the log")
}
