package advice

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/accesstest"
)

// collide has an acquire rejected n times because of a cycle on two locks.
func (m *machine) collide(first, second string, n int) {
	one, two := m.open("one", api.Hour), m.open("two", api.Hour)
	m.acquire(one, "o", first)
	m.acquire(two, "o", second)
	c := api.Command{Op: api.OpAcquire, Session: one, Owner: "o", Wait: api.Forever, Detect: true}
	c.Specs = []api.LockSpec{backend.Exclusive(second)}
	m.apply(c)
	c.Session, c.Specs = two, []api.LockSpec{backend.Exclusive(first)}
	for range n {
		require.Equal(m.t, api.StatusDeadlock, m.apply(c).Status, "no deadlock")
	}
}

func TestRejectedDeadlocks(t *testing.T) {
	app := accesstest.Open(t, "identities: []\nanyone: [{prefix: app/, rights: [read]}]\n").Caller("HTTP", nil, nil)
	inBubble(t, func(m *machine, a *Advisor) {
		m.collide("app/a", "app/b", 2)
		m.collide("app/c", "secret", 50)
		time.Sleep(3 * time.Minute)
		want := `a deadlock was rejected 3 min ago (2 so far): two (o) waits for "app/a", held by one (o); ` +
			`one (o) waits for "app/b", held by two (o)`
		if got := a.Advice(app).Deadlocks; len(got) != 1 || got[0].Problem != want || len(a.All().Deadlocks) != 2 {
			t.Errorf("got %+v; want only the readable one of two deadlocks", got)
		}
		for i := range 20 {
			m.collide(fmt.Sprint("x", i), fmt.Sprint("y", i), 1)
		}
		if got := a.All().Deadlocks; len(got) != 16 || got[0].Locks[0] != "x19" {
			t.Errorf("got %+v; want the latest 16, newest first", got)
		}
		a.Close() // spares a day of scans
		time.Sleep(25 * time.Hour)
		require.Empty(m.t, a.All().Deadlocks, "deadlocks are reported forever")
	})
}
