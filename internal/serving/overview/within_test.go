package overview

import (
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm"
)

// A nested lockd run has its own session, so the page must link it to the outer one for the chain
// to be visible. The remainder of a MinHold belongs to no client, and gets a readable label.
func TestPageHasWhatIsNested(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		m.apply(fsm.Command{Op: fsm.OpLevel, Level: fsm.LevelLatest})
		outer, inner, other := m.open("outer"), m.open("inner"), m.open("other")
		grant := m.acquire(outer, "a")
		m.acquire(other, "b")
		want := []fsm.LockSpec{{Name: "b", Kind: fsm.KindLock, Mode: fsm.Exclusive}}
		m.apply(m.numbered(inner, fsm.Command{
			Op: fsm.OpAcquire, Wait: fsm.Forever, Specs: want, Within: []fsm.GrantRef{{Session: outer, Grant: grant.Grant}},
		}))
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
