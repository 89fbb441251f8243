package advice

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Standbys are not reported, and do not displace the waits that are.
func TestStandbys(t *testing.T) {
	inBubble(t, func(m *machine, a *Advisor) {
		request := func(id api.SessionID, name, owner string, wait api.Duration) {
			specs := []api.LockSpec{backend.Exclusive(name)}
			m.apply(api.Command{Op: api.OpAcquire, Session: id, Owner: owner, Wait: wait, Specs: specs})
		}
		queue := func(name, owner string, waiters int, wait api.Duration) {
			for range 1 + waiters {
				request(m.open("replica", api.Hour), name, owner, wait)
			}
		}
		for i := range listMax {
			queue(fmt.Sprint("election", i), "web", 1, api.Forever)
		}
		queue("hung", "~1", 1, api.Forever)
		queue("lockd run", "for anna", 1, api.Forever)
		request(m.open("worker", api.Hour), "named owners", "one", api.Forever)
		m.apply(api.Command{Op: api.OpAcquire, Session: m.open("worker", api.Hour), Owner: "two", Wait: api.Forever,
			Detect: true, Specs: []api.LockSpec{backend.Exclusive("named owners")}})
		queue("many candidates", "web", 20, api.Forever)
		queue("timeout", "web", 1, api.Hour)
		m.acquire(m.open("reader", api.Hour), "~1", "r:writer")
		request(m.open("writer", api.Hour), "writer", "~1", api.Forever)
		one, two := m.open("one", api.Hour), m.open("two", api.Hour)
		request(one, "undeclared/a", "~1", api.Forever)
		request(two, "undeclared/b", "~1", api.Forever)
		request(one, "undeclared/b", "~2", api.Forever)
		request(two, "undeclared/a", "~2", api.Forever)
		time.Sleep(80 * time.Second)
		synctest.Wait()
		var got []string
		for _, w := range a.All().Waits {
			got = append(got, w.Name)
		}
		want := []string{"hung", "lockd run", "named owners", "timeout", "undeclared/a", "undeclared/b", "writer"}
		if !slices.Equal(got, want) {
			t.Errorf("got %q; want only the waits that are not standbys", got)
		}
	})
}
