package overview

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// A name shows the prefix that blocks it, and the prefix shows the waiters that it keeps out.
func TestPageHasBlockers(t *testing.T) {
	all, restricted := unrestricted(t), only(t, "deploy/web")
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		prefix := []api.LockSpec{{Name: "deploy/", Kind: api.KindPrefix, Mode: api.Exclusive}}
		m.apply(m.numbered(m.open("anna"), api.Command{Op: api.OpAcquire, Specs: prefix}))
		m.acquire(m.open("ben"), "deploy/web")
		for _, name := range []string{"deploy/web", "deploy/web/idle"} {
			v := watch(t, b, restricted, name)
			if got := next(t, v).Chosen.Blocker; got == nil || got.Text != `below "deploy/", which is held by anna` {
				t.Errorf("%s: got %+v; want the prefix that anna holds", name, got)
			}
			v.Close()
		}
		v := watch(t, b, all, "deploy/")
		defer v.Close()
		if got := next(t, v).Chosen.Stopped; len(got) != 1 || got[0].Label != "ben" || got[0].Lock != "deploy/web" {
			t.Errorf("got %+v; want ben, who waits for deploy/web", got)
		}
	})
}
