package overview

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Standbys are not reported, and do not displace the waits that are.
func TestStandbys(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		request := func(id api.SessionID, name, owner string, wait api.Duration) {
			m.request(id, owner, wait, backend.Exclusive(name))
		}
		queue := func(name, owner string, waiters int, wait api.Duration) {
			for range 1 + waiters {
				request(m.open("replica"), name, owner, wait)
			}
		}
		for i := range longWaitsMax {
			queue(fmt.Sprint("election", i), "web", 1, api.Forever)
		}
		queue("hung", "~1", 1, api.Forever)
		queue("lockd run", "for anna", 1, api.Forever)
		request(m.open("worker"), "named owners", "one", api.Forever)
		m.apply(m.numbered(m.open("worker"), api.Command{
			Op: api.OpAcquire, Owner: "two", Wait: api.Forever, Detect: true,
			Specs: []api.LockSpec{backend.Exclusive("named owners")},
		}))
		queue("many candidates", "web", 20, api.Forever)
		queue("timeout", "web", 1, api.Hour)
		m.request(m.open("reader"), "~1", api.Hour, backend.Shared("writer"))
		request(m.open("writer"), "writer", "~1", api.Forever)
		one, two := m.open("one"), m.open("two")
		request(one, "undeclared/a", "~1", api.Forever)
		request(two, "undeclared/b", "~1", api.Forever)
		request(one, "undeclared/b", "~2", api.Forever)
		request(two, "undeclared/a", "~2", api.Forever)
		time.Sleep(80 * time.Second)
		var got []string
		for _, w := range pageFor(t, b, who).LongWaits {
			got = append(got, w.Locks...)
		}
		want := []string{"hung", "lockd run", "named owners", "timeout", "undeclared/a", "undeclared/b", "writer"}
		require.Equal(t, want, got)
	})
}
