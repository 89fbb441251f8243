package cluster

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/orders"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func startOf(year int) api.WallTime {
	return api.WallTime(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())
}

// clockOf returns a node's wall clock, or nil for the system's.
func (w *testCluster) clockOf(id string) func() api.WallTime {
	if w.years == nil {
		return nil
	}
	start, started := startOf(w.years[id[0]-'a']), time.Now()
	return func() api.WallTime { return start + api.WallTime(time.Since(started)) }
}

func newClusterIn(t *testing.T, years ...int) *testCluster {
	return newTestClusterWith(t, len(years), nil, func(w *testCluster) { w.years = years })
}

// grant opens a session, and acquires a name with it.
func (w *testCluster) grant(name string) api.Result {
	w.t.Helper()
	p := w.open(w.leader(), time.Hour)
	r := w.do(w.leader(), p.acquire(name, 0))
	require.NoError(w.t, backend.ErrorOf(r))
	r.Session = p.id
	return r
}

func wantHigher(t *testing.T, before, after api.Result) {
	t.Helper()
	if after.Token <= before.Token || after.Session <= before.Session || after.Grant <= before.Grant {
		t.Errorf("token %v, session %v and grant %v follow %v, %v and %v",
			after.Token, after.Session, after.Grant, before.Token, before.Session, before.Grant)
	}
}

// whileStopped stops all nodes, calls change, and starts them again.
func (w *testCluster) whileStopped(change func() error) {
	w.t.Helper()
	nodes := w.all()
	for _, c := range nodes {
		w.kill(c)
	}
	require.NoError(w.t, change())
	for _, c := range nodes {
		w.restart(c)
	}
	for _, c := range nodes {
		w.ready(c)
	}
}

//fault:floor-ignored
func TestAllDisksLost(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	before := w.grant("x")
	w.whileStopped(func() error { return os.RemoveAll(w.dir) })
	wantHigher(t, before, w.grant("x"))
}

//fault:floor-ignored
func TestAllDisksRolledBack(t *testing.T) {
	w, old := newTestCluster(t, 3, nil), t.TempDir()
	w.whileStopped(func() error { return os.CopyFS(old, os.DirFS(w.dir)) })
	before := w.grant("x")
	w.whileStopped(func() error { return errors.Join(os.RemoveAll(w.dir), os.CopyFS(w.dir, os.DirFS(old))) })
	wantHigher(t, before, w.grant("x"))
}

// Node a bootstraps the cluster, and is its only voter at first.
func TestFloorFollowsMedianClock(t *testing.T) {
	for name, years := range map[string][]int{
		"one clock is ahead":        {2031, 2050, 2031},
		"one clock is behind":       {2027, 2031, 2033},
		"two clocks are absurd":     {2060, 2060, 2031},
		"two clocks were never set": {1971, 2031, 1971},
	} {
		t.Run(name, func(t *testing.T) {
			token := newTestClusterWith(t, 3, nil, func(w *testCluster) { w.years = years }).grant("x").Token
			if token <= fsm.FloorAt(startOf(2031)) || token >= fsm.FloorAt(startOf(2032)) {
				t.Errorf("token %v is not of 2031", token)
			}
		})
	}
}

// A cluster that keeps its disks never depends on the clock, and says when the floor would fail.
func TestWrongClockIsReported(t *testing.T) {
	w := newClusterIn(t, 2033)
	last := w.grant("first")
	if problem := w.leader().condition().Floor; problem != "" {
		t.Errorf("got %v; want none", problem)
	}
	for year, want := range map[int]string{2031: "lost before 2033-01-01", 2060: "implausible clock"} {
		w.years = []int{year}
		w.whileStopped(func() error { return nil })
		next := w.grant(want)
		if problem := w.leader().condition().Floor; next.Token != last.Token+1 || !strings.Contains(problem, want) {
			t.Errorf("%d: token %v after %v, and the report is %q", year, next.Token, last.Token, problem)
		}
		last = next
	}
}

func TestRestoreWithClockBehind(t *testing.T) {
	old := newClusterIn(t, 2033)
	file := old.save(old.leader())
	before := old.grant("x")
	w := newClusterIn(t, 2031)
	_, err := w.leader().RestoreSnapshot(t.Context(), bytes.NewReader(file), admin.Restore{ClientsStopped: true})
	require.NoError(t, err)
	wantHigher(t, before, w.grant("x"))
}

func TestRestoreNeedsClockOrToken(t *testing.T) {
	_, err := newClusterIn(t, 2060).leader().RestoreSnapshot(t.Context(), nil, admin.Restore{NoBackup: true})
	if !errors.Is(err, backend.ErrRefused) || !strings.Contains(err.Error(), "--min-token") {
		t.Errorf("got %v; want ErrRefused that mentions --min-token", err)
	}
}

//fault:median-of-unsorted-clocks
func TestMedianFloorInAnyOrder(t *testing.T) {
	for want, floors := range map[api.Token][]api.Token{0: {}, 2: {1, 2}, 4: {3, 4, 90}, 7: {5, 6, 7, 90}} {
		for _, order := range orders.Of(floors...) {
			if got := medianFloor(slices.Clone(order)); got != want {
				t.Errorf("the median of %v is %d, want %d", order, got, want)
			}
		}
	}
}
