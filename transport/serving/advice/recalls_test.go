package advice

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A session that lets a recall time out is reported for an hour, unless its client is dead. A lock
// that stays cached causes no advice.
func TestRecallTimeouts(t *testing.T) {
	inBubble(t, func(m *machine, a *Advisor) {
		cache := func(name string) api.SessionID {
			id := m.open(name, 24*api.Hour)
			m.apply(api.Command{
				Op: api.OpAcquire, Session: id, Specs: []api.LockSpec{backend.Exclusive(name)}, Cache: api.BlockMin,
			})
			return id
		}
		paused, waiter := cache("paused"), m.open("waiter", 24*api.Hour)
		cache("dead")
		cache("idle")
		m.acquire(waiter, "", "paused", "dead")
		for _, renewed := range []api.SessionID{waiter, paused} { // the first renewal applies the timeouts
			time.Sleep(time.Minute)
			m.apply(api.Command{Op: api.OpRenew, Session: renewed, Seq: 1})
		}
		time.Sleep(2 * scanInterval)
		synctest.Wait()
		all := a.All()
		if r := all.Recalls; len(r) != 1 || r[0].Label != "paused" || r[0].Timeouts != 1 || len(all.Waits) != 0 {
			t.Errorf("got %+v; want one timeout of the paused session, and no wait", all)
		}
		if r := a.advice(func(string) bool { return true }, false).Recalls; len(r) != 0 {
			t.Errorf("a client that cannot read all locks sees %+v", r)
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		if r := a.All().Recalls; len(r) != 0 {
			t.Errorf("an hour later: %+v", r)
		}
	})
}
