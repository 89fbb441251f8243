package autopilot

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

const older, newer = api.LevelFirst, api.LevelFirst + 1

// A recovery finalizes nothing.
//
//fault:recovery-takes-the-builds-level
func TestSuccessorHasTheLevelOfItsLog(t *testing.T) {
	s := newSurvivor()
	s.Level, s.Retired.Level = newer, older
	s.pass(time.Minute, "a")
	level, forms := s.MayForm()
	require.True(t, forms)
	assert.Equal(t, older, level)
}

//fault:old-build-recovers
func TestOldBuildDoesNotRecover(t *testing.T) {
	survivor, newcomer := newSurvivor(), newNewcomer()
	survivor.Level, newcomer.Level, newcomer.Self = older, older, ref("b")
	survivor.Retired.Level = newer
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
