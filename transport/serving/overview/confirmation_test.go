package overview

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

// firstPage returns the first page of a new board.
func firstPage(t *testing.T, n Node, caller *access.Caller, chosen string) *Page {
	b := New(n, contain.New(nil))
	defer b.Close()
	v, err := b.Watch(caller, chosen)
	require.NoError(t, err)
	defer v.Close()
	page, err := v.Next(t.Context())
	require.NoError(t, err)
	return page
}

func TestUnconfirmedLockIsNotFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newMachine(t).node()
		page := firstPage(t, n, unrestricted(t), "deploy")
		assert.Nil(t, page.Unconfirmed)
		assert.Empty(t, page.Chosen.Kind)
		for at, want := range map[time.Time]*int64{{}: nil, time.Now().Add(-time.Minute): new(int64(60000))} {
			n.Confirmation = func(context.Context) admin.Confirmation { return admin.Confirmation{At: at} }
			page = firstPage(t, n, unrestricted(t), "deploy")
			assert.Equal(t, &Unconfirmed{Age: want}, page.Unconfirmed)
			assert.Equal(t, KindUnknown, page.Chosen.Kind)
			assert.False(t, page.Chosen.MayRelease || page.May.Transfer)
			assert.Nil(t, page.Nodes[0].Behind)
			assert.Empty(t, page.Findings, "c only looks down")
		}
	})
}

// The process is paused between a summary and a page.
func TestSummaryAges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(newMachine(t).node(), contain.New(nil))
		s, v := newSummarizer(b).summarize(t.Context()), &Viewer{caller: unrestricted(t)}
		assert.Nil(t, s.page(v).Unconfirmed)
		time.Sleep(10 * time.Second)
		assert.Equal(t, &Unconfirmed{Age: new(int64(10000))}, s.page(v).Unconfirmed)
	})
}

func TestSearchByPrefix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		id := m.open("worker")
		for i := range 70 {
			m.acquire(id, fmt.Sprintf("app/%d/%02d", i%2, i))
		}
		m.acquire(id, "app")
		m.acquire(id, "b")
		page := firstPage(t, m.node(), unrestricted(t), " app")
		assert.Equal(t, 72, page.Totals.Locks)
		assert.Equal(t, 71, page.Matches.Count)
		assert.Len(t, page.Matches.Locks, rowsMax)
		assert.Equal(t, Match{Name: "app", HolderCount: 1}, page.Matches.Locks[0])
		page = firstPage(t, m.node(), only(t, "app/1/"), "app")
		assert.Equal(t, 35, page.Matches.Count)
		assert.Equal(t, "app/1/01", page.Matches.Locks[0].Name)
	})
}

func TestPermitsOfUnlistedHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		for range 120 {
			m.apply(m.numbered(m.open("worker"), api.Command{Op: api.OpAcquire, Specs: []api.LockSpec{
				{Name: "pool", Kind: api.KindSemaphore, Mode: api.Counted, Permits: 2, Limit: 250},
			}}))
		}
		pool := firstPage(t, m.node(), unrestricted(t), "pool").Chosen
		assert.Len(t, pool.Holders, detailMax)
		assert.EqualValues(t, 240, pool.PermitsHeld)
		assert.Equal(t, new(api.Permits(10)), pool.PermitsFree)
	})
}

// An outage does not move the start of a hold. A node that has not seen the start says so.
func TestStartSurvivesOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		id := m.open("worker")
		m.acquire(id, "unseen")
		time.Sleep(time.Second)
		m.acquire(id, "seen")
		granted := time.Now()
		m.history.AddStamp(machineTime(), granted)
		time.Sleep(time.Second)
		m.history.AddStamp(machineTime(), time.Now().Add(time.Hour))
		assert.Equal(t, &Start{At: granted.UnixMilli()},
			firstPage(t, m.node(), unrestricted(t), "seen").Chosen.Holders[0].Start)
		assert.Equal(t, &Start{At: granted.UnixMilli() - 1000, OrEarlier: true},
			firstPage(t, m.node(), unrestricted(t), "unseen").Chosen.Holders[0].Start)
	})
}
