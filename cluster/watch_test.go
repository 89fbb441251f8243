package cluster

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A client that follows the changes and inspects the state once always knows every lock's holders.
// The result is the same on each node.
func TestFollow(t *testing.T) { bubble.Test(t, testFollow) }

func testFollow(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	p := w.open(w.leader(), time.Minute)
	before := w.do(w.leader(), p.acquire("before", 0))
	for _, c := range w.all() {
		changes, err := c.Follow(0)
		require.NoError(t, err)
		defer changes.Close()
		view, err := c.Inspect(context.Background(), backend.Query{})
		require.NoError(t, err)
		holders := map[string]api.Token{}
		for _, l := range view.Locks {
			holders[l.Name] = l.Holders[0].Token
		}
		first := w.do(c, p.acquire("first", 0))
		second := w.do(c, p.acquire("second", 0))
		last := w.do(c, p.release(first.Grant))
		for at := api.Index(0); at < last.Index; {
			next, err := changes.Next(w.ctx(), make([]api.Change, 0, 10))
			require.NoError(t, err)
			for _, n := range next {
				at = n.Index
				if at <= view.Index {
					continue
				}
				if n.Kind == api.ChangeGranted {
					holders[n.Name] = n.Token
				} else {
					delete(holders, n.Name)
				}
			}
		}
		if want := (map[string]api.Token{"before": before.Token, "second": second.Token}); !maps.Equal(holders, want) {
			t.Errorf("node %s: %v, want %v", c.id, holders, want)
		}
		w.do(c, p.release(second.Grant))
	}
}

// A node retains changes even without watchers, and after a restart still has those since its last
// snapshot. All nodes report the same changes.
func TestWatchReplaysHistory(t *testing.T) { bubble.Test(t, testWatchReplaysHistory) }

func testWatchReplaysHistory(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	p := w.open(w.leader(), time.Minute)
	first := w.do(w.leader(), p.acquire("x", 0))
	w.do(w.leader(), p.release(first.Grant))
	c := w.follower()
	w.kill(c)
	second := w.do(w.leader(), p.acquire("y", 0))
	w.restart(c)
	w.ready(c)
	var want []api.Change
	for _, n := range []*testNode{w.leader(), c} {
		var all []api.Change
		for events, err := range n.Watch(t.Context(), backend.WatchQuery{After: first.Index - 1}) {
			require.NoError(t, err)
			all = append(all, events.All...)
			if events.Index >= second.Index {
				break
			}
		}
		if want == nil {
			want = all
		}
		if len(all) != 3 || all[0].Index != first.Index || !slices.Equal(all, want) {
			t.Errorf("node %s: %+v, not %+v", n.id, all, want)
		}
	}
}

// A watch does not wait for an index from a longer log. A node that cannot reach the leader does
// not mistake a recent index for one.
func TestWatchOfAnotherLog(t *testing.T) { bubble.Test(t, testWatchOfAnotherLog) }

func testWatchOfAnotherLog(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	first := func(n *testNode, after api.Index) (backend.Events, error) {
		for events, err := range n.Watch(w.ctx(), backend.WatchQuery{After: after}) {
			return events, err
		}
		panic("no batch")
	}
	for _, n := range w.all() {
		var err error
		w.until("a definite response", func() bool {
			_, err = first(n, 1<<40)
			return !errors.Is(err, backend.ErrUnavailable)
		})
		late, is := errors.AsType[*backend.CompactedError](err)
		if !is {
			t.Fatalf("%s: got %v; want a CompactedError", n.id, err)
		}
		status, _ := n.Status(w.ctx())
		if events, err := first(n, late.Oldest); err != nil || events.Index != 1 || events.Cluster != status.ClusterID {
			t.Errorf("%s: got %+v, %v; want the first entry of this cluster", n.id, events, err)
		}
	}
	leader, behind := w.leaderAndFollower()
	w.partition(behind)
	recent := w.do(leader, w.open(leader, time.Minute).acquire("x", 0)).Index
	_, err := first(behind, recent)
	require.ErrorIs(t, err, backend.ErrUnavailable)
}

func TestWatchHasOnlyItsPrefix(t *testing.T) { bubble.Test(t, testWatchHasOnlyItsPrefix) }

func testWatchHasOnlyItsPrefix(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	first := w.grant("other/x")
	w.grant("mine/x")
	for events, err := range w.leader().Watch(w.ctx(), backend.WatchQuery{Prefix: "mine/", After: first.Index - 1}) {
		require.NoError(t, err)
		if len(events.All) > 0 {
			assert.Equal(t, "mine/x", events.All[0].Name, "the first change")
			return
		}
	}
	t.Error("no change")
}
