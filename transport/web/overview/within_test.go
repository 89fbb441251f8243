package overview

import (
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm"
)

// A lockd run in the command of another one has its own session. The page must say whose locks are kept meanwhile, or there is no chain to be seen. What is left
// of a MinHold is nobody's, and has a name that people understand.
func TestPageHasWhatIsNested(t *testing.T) {
	who := everybody(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		m.apply(fsm.Command{Op: fsm.OpLevel, Level: fsm.LevelLatest})
		outer, inner, other := m.open("outer"), m.open("inner"), m.open("other")
		grant := m.acquire(outer, "a")
		m.acquire(other, "b")
		want := []fsm.LockSpec{{Name: "b", Kind: fsm.KindLock, Mode: fsm.Exclusive}}
		m.apply(m.numbered(inner, fsm.Command{Op: fsm.OpAcquire, Wait: fsm.Forever, Specs: want, Within: []fsm.GrantRef{{Session: outer, Grant: grant.Grant}}}))
		brief := []fsm.LockSpec{{Name: "c", Kind: fsm.KindLock, Mode: fsm.Exclusive}}
		m.release(other, m.apply(m.numbered(other, fsm.Command{Op: fsm.OpAcquire, Specs: brief, MinHold: fsm.Hour})).Grant)
		v := watch(t, b, who, "")
		defer v.Close()
		p := next(t, v)
		if got := lockOf(p, "b").Waiters; len(got) != 1 || !slices.Equal(got[0].Within, []string{outer.String()}) {
			t.Errorf("%+v", got)
		}
		if got := lockOf(p, "c").Holders; len(got) != 1 || got[0].Label != "an ended job" || got[0].Owner != "" {
			t.Errorf("%+v", got)
		}
	})
}
