//go:build nextlevel

package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// A state takes only the commands of its level, and behaves as at that level. OpLevel raises the
// level, and never lowers it.
func TestUpgradeRaisesTheLevel(t *testing.T) {
	s := NewAt(api.LevelFirst)
	before := s.View()
	raise := func(to api.Level) { apply(s, api.Command{Op: api.OpLevel, Nonce: api.Nonce{Lo: 1}, Level: to}) }
	opened, early := play(t, s, "open a"), play(t, s, "s1#1 acquire next-level")
	wantPrinted(t, "0 level 2", opened.Value, early.Status, early.Level())

	raise(api.LevelLatest)
	retry := play(t, s, "s1#1 acquire next-level")
	wantPrinted(t, "level ok 1", retry.Status, play(t, s, "s1#2 acquire next-level").Status, play(t, s, "open b").Value)

	raise(api.LevelFirst)
	s = restored(t, s)
	wantPrinted(t, "1 2 2", before.Level(), s.Level(), play(t, s, "open c").Value)
}
