package overview

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// collide has an acquire rejected n times because of a cycle on two locks, and ends both sessions.
func (m *machine) collide(first, second string, n int) {
	one, two := m.open("one"), m.open("two")
	request := func(id api.SessionID, name string) api.Status {
		c := api.Command{Op: api.OpAcquire, Owner: "o", Wait: api.Forever, Detect: true}
		c.Specs = []api.LockSpec{backend.Exclusive(name)}
		return m.apply(m.numbered(id, c)).Status
	}
	request(one, first)
	request(two, second)
	request(one, second)
	for range n {
		require.Equal(m.t, api.StatusDeadlock, request(two, first))
	}
	m.apply(api.Command{Op: api.OpClose, Session: one}, api.Command{Op: api.OpClose, Session: two})
}

// pageFor returns the first page of a new viewer.
func pageFor(t *testing.T, b *Board, who *access.Caller) *Page {
	t.Helper()
	v := watch(t, b, who, "")
	defer v.Close()
	return next(t, v)
}

func TestPageHasRejectedDeadlocks(t *testing.T) {
	all, app := unrestricted(t), only(t, "app/")
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		m.collide("app/a", "app/b", 2)
		m.collide("app/c", "secret", 50)
		time.Sleep(3 * time.Minute)
		want := Contention{
			Locks: []string{"app/a", "app/b"},
			Problem: `a deadlock was rejected 3 min ago (2 so far): two (o) waits for "app/a", held by one (o); ` +
				`one (o) waits for "app/b", held by two (o)`,
			Remedy: "acquire these locks in the same order everywhere, or in one request",
		}
		require.Equal(t, []Contention{want}, pageFor(t, b, app).Deadlocks)
		require.Len(t, pageFor(t, b, all).Deadlocks, 2)

		for i := range 20 {
			m.collide(fmt.Sprint("x", i), fmt.Sprint("y", i), 1)
		}
		time.Sleep(time.Minute)
		latest := pageFor(t, b, all).Deadlocks
		require.Len(t, latest, 16)
		require.Equal(t, "x19", latest[0].Locks[0])

		time.Sleep(25 * time.Hour)
		require.Empty(t, pageFor(t, b, all).Deadlocks)
	})
}
