package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// A failingLeader is a node that always leads, and has no status.
type failingLeader struct {
	Node  // the rest is not used
	calls int
}

func (*failingLeader) Leader() (id, address string)   { return "n1", "" }
func (*failingLeader) LeaderChanges() <-chan struct{} { return nil }

func (n *failingLeader) Status(context.Context) (admin.Status, error) {
	n.calls++
	time.Sleep(time.Millisecond) // otherwise a busy loop would stop virtual time
	return admin.Status{}, errors.New("no status")
}

// A mirror backs off if it cannot start.
func TestLeaderWithoutStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &failingLeader{}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		(&Mirror{node: node, self: "n1"}).run(ctx)
		assert.InDelta(t, int(time.Minute/retryMax), node.calls, 1)
	})
}

// A failed name is retried until its hash has expired, which its use postpones.
func TestTroublesEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ts troubles
		fail := func(name string, inUse bool) {
			ts.add(slog.New(slog.DiscardHandler), name, inUse, errors.New("denied"))
		}
		for i := range troublesMax + 1 {
			fail(fmt.Sprint(i), false)
		}
		require.Len(t, ts.due(), troublesMax)
		require.Len(t, ts.report(), reportedMax)
		time.Sleep(publishedLife / 2)
		fail("0", true)
		fail("1", false)
		time.Sleep(publishedLife / 2)
		require.Equal(t, []string{"0"}, ts.due())
	})
}

// A follower forgets old names, and keeps each recent one once.
func TestWorklistAges(t *testing.T) {
	w := newWorklist()
	w.add("old")
	w.age()
	w.add("recent", "twice")
	w.age()
	w.add("twice", "new")
	require.ElementsMatch(t, []string{"recent", "twice", "new"}, w.take())
	require.Empty(t, w.take())
}

// A full list drops names, and asks for a sweep instead.
func TestFullWorklist(t *testing.T) {
	w := newWorklist()
	for i := range unpublishedMax {
		w.add(fmt.Sprint(i))
	}
	require.False(t, w.missed.Load())
	w.add("one more")
	require.True(t, w.missed.Load())
	<-w.wake
	require.Len(t, w.take(), batchMax)
	require.Len(t, w.wake, 1, "more names remain")
	require.Len(t, w.names, unpublishedMax-batchMax)
}

// A notice shows neither an encoded owner nor a value that would release the lock.
func TestNotice(t *testing.T) {
	for want, holders := range map[notice][]api.HolderView{
		{token: 5, label: "web for alice", mode: "exclusive"}: {
			{Session: 1, Token: 5, Label: "web", Owner: admin.NotedOwner("~1", "alice", ""), Mode: api.Exclusive},
		},
		{token: 5, label: "app (no session)", mode: "exclusive"}: {
			{Token: 5, Identity: "app", Owner: "secret", ByValue: true, Mode: api.Exclusive},
		},
		{token: 6, label: "b", owner: "import", mode: "permits"}: {
			{Session: 1, Token: 6, Label: "b", Owner: "import", Mode: api.Counted, Permits: 2},
			{Session: 2, Token: 5, Label: "a", Mode: api.Counted, Permits: 3},
		},
	} {
		assert.Equal(t, want, noticeOf(&api.LockView{Holders: holders}, 0))
	}
}

func TestNoticeCountsUnlistedPermits(t *testing.T) {
	crowded := api.LockView{Holds: 3, PermitsHeld: 6, Holders: []api.HolderView{{Mode: api.Counted, Permits: 2}}}
	assert.EqualValues(t, 6, noticeOf(&crowded, 0).permits)
}
