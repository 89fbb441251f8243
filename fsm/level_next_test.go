//go:build nextlevel

package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
)

// A state takes only the commands of its level. OpLevel raises the level, and never lowers it.
func TestUpgradeRaisesTheLevel(t *testing.T) {
	s := NewAt(api.LevelFirst)
	before := s.View()
	raise := func(to api.Level) { apply(s, api.Command{Op: api.OpLevel, Nonce: api.Nonce{Lo: 1}, Level: to}) }
	play(t, s, "open a")
	early := play(t, s, "s1#1 acquire next-level")
	assert.Equal(t, api.StatusLevel, early.Status)
	assert.Equal(t, api.LevelLatest, early.Level(), "the level that it needs")

	raise(api.LevelLatest)
	assert.Equal(t, api.StatusLevel, play(t, s, "s1#1 acquire next-level").Status, "a retry")
	assert.Equal(t, api.StatusOK, play(t, s, "s1#2 acquire next-level").Status)

	raise(api.LevelFirst)
	assert.Equal(t, api.LevelLatest, restored(t, s).Level())
	assert.Equal(t, api.LevelFirst, before.Level(), "an earlier view")
}
