package overview

import (
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// A nested lockd run has its own session, so the page must link it to the outer one for the chain
// to be visible. The remainder of a MinHold belongs to no client, and gets a readable label.
func TestPageHasWhatIsNested(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		outer, inner, other := m.open("outer"), m.open("inner"), m.open("other")
		grant := m.acquire(outer, "a")
		m.acquire(other, "b")
		want := []api.LockSpec{{Name: "b", Kind: api.KindLock, Mode: api.Exclusive}}
		m.apply(m.numbered(inner, api.Command{
			Op: api.OpAcquire, Wait: api.Forever, Specs: want, Within: []api.GrantRef{{Session: outer, Grant: grant.Grant}},
		}))
		brief := []api.LockSpec{{Name: "c", Kind: api.KindLock, Mode: api.Exclusive}}
		m.release(other, m.apply(m.numbered(other, api.Command{Op: api.OpAcquire, Specs: brief, MinHold: api.Hour})).Grant)
		v := watch(t, b, who, "")
		defer v.Close()
		p := next(t, v)
		if got := lockOf(p, "b").Waiters; len(got) != 1 || !slices.Equal(got[0].Within, []string{outer.String()}) {
			t.Errorf("got %+v; want one waiter within the outer grant", got)
		}
		if got := lockOf(p, "c").Holders; len(got) != 1 || got[0].Label != "an ended job" || got[0].Owner != "" {
			t.Errorf("got %+v; want the holder's label without its owner", got)
		}
	})
}
