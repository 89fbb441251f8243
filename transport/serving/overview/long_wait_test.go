package overview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// request queues an owner's acquire of some locks.
func (m *machine) request(id api.SessionID, owner string, wait api.Duration, specs ...api.LockSpec) api.Result {
	m.t.Helper()
	return m.apply(m.numbered(id, api.Command{Op: api.OpAcquire, Owner: owner, Wait: wait, Specs: specs}))
}

func problemsOf(waits []Contention) map[string]string {
	problems := make(map[string]string)
	for _, w := range waits {
		problems[w.Locks[0]] = w.Problem
	}
	return problems
}

func TestPageHasLongWaits(t *testing.T) {
	all, app := unrestricted(t), only(t, "app/")
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		one, two, three := m.open("one"), m.open("two"), m.open("three")
		m.acquire(one, "app/stuck")
		m.acquire(two, "app/stuck")
		busy := m.acquire(one, "busy")
		m.acquire(two, "busy")
		m.acquire(three, "busy")
		v := watch(t, b, all, "") // keeps the board running, so that it must scan again
		defer v.Close()
		time.Sleep(50 * time.Second)
		m.release(one, busy.Grant)
		require.Empty(t, pageFor(t, b, all).LongWaits)

		time.Sleep(35 * time.Second)
		const stuck = `two has waited for "app/stuck" for 1m20s, and one has held it for 1m20s`
		const overtaken = `three has waited for "busy" for 1m20s, while it went to other clients`
		require.Equal(t, map[string]string{"app/stuck": stuck, "busy": overtaken}, problemsOf(pageFor(t, b, all).LongWaits))
		require.Equal(t, map[string]string{"app/stuck": stuck}, problemsOf(pageFor(t, b, app).LongWaits))
	})
}

// A wait for a name without a holder gets its own reason.
func TestReasonsForWaits(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		ben := m.open("ben")
		m.request(ben, "1", api.Hour, backend.Exclusive("other"))
		m.request(ben, "2", api.Hour, backend.Exclusive("awaited"), backend.Exclusive("other"))
		time.Sleep(80 * time.Second)
		assert.Contains(t, problemsOf(pageFor(t, b, who).LongWaits)["awaited"], "needs other locks too")
	})
}
