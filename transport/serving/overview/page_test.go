package overview

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

func TestDetailHasEveryField(t *testing.T) {
	const ms = api.Millisecond
	waiter := api.WaiterView{Session: 2, Label: "w", Owner: "p", Mode: api.Counted, Permits: 1, Waiting: 30 * ms}
	var p past
	p.add(&api.Change{
		At: api.Instant(ms), Kind: api.ChangeLeft, Reason: api.StatusTimeout, Session: 3, Label: "l", Owner: "q", Token: 4,
	})
	row := lockRow{
		at: api.Instant(100 * ms), rate: 2, past: p,
		LockView: api.LockView{
			Name: "x", Kind: api.KindSemaphore, Limit: 5, Holds: 1, Waits: 7, Waiters: []api.WaiterView{waiter},
			Holders: []api.HolderView{{
				Session: 1, Label: "h", Owner: "o", Mode: api.Counted, Permits: 5, Token: 9, Held: 10 * ms, Expires: 20 * ms,
				Recalled: true,
			}},
		},
	}
	who := Who{"w", 2, "w", "p", "permits", 1, 70, nil, false}
	holder := Holder{Who{"h", 1, "h", "o", "permits", 5, 90, nil, false}, 9, new(int64(120)), nil, true}
	want := &Detail{
		Lock:   Lock{"x", "semaphore", 5, 2, 1, 7, []Holder{holder}, []Who{who}, 0, nil, ""},
		Recent: []Event{{1, "left", "timeout", "l", 3, "l", "q", 4}},
		Since:  1,
		Timeline: []Span{
			{"l", 3, false, 1, new(int64(1)), "timeout"}, {"w", 2, false, 70, nil, ""}, {"h", 1, true, 90, nil, ""},
		},
	}
	if diff := cmp.Diff(want, row.detail()); diff != "" {
		t.Errorf("want no difference, got:\n%s", diff)
	}
}

func TestPageHidesWhatOtherViewersMayRead(t *testing.T) {
	s := summary{
		at: api.Instant(api.Second), survey: new(diagnose.Survey),
		confirmation: admin.Confirmation{Current: true}, checked: time.Now().Add(time.Hour), // however slow the test is
		status: admin.Status{
			ClusterID: "c", Node: "a", Leader: "b", Term: 7, Waiting: "w",
			Nodes: []admin.NodeStatus{{ID: "a", Address: "a:1", Voter: true, Alive: true}},
		},
		findings: []diagnose.Finding{{Locks: []string{"secret"}}, {Check: "disk"}},
		locks:    map[string]*lockRow{"secret": {rate: 1}},
	}
	want := &Page{
		Now: 1000, Cluster: Cluster{"c", "a", "b", 7, "w", nil}, Findings: s.findings[1:],
		Locks: []Lock{}, Sessions: []Session{}, Deadlocks: []Contention{}, LongWaits: []Contention{},
		Nodes: []Member{{ID: "a", Address: "a:1", Voter: true, Alive: true, Behind: new(uint64)}}, May: Rights{Login: true},
		Heartbeat: 1000,
	}
	if diff := cmp.Diff(want, s.page(&Viewer{caller: only(t, "app/"), chosen: "secret"})); diff != "" {
		t.Errorf("want no difference, got:\n%s", diff)
	}
	require.True(t, s.page(&Viewer{caller: unrestricted(t), chosen: "secret"}).Chosen.MayRelease, "no right to release")
}

// After a panic or an idle period, the next viewer gets a current page.
func TestBoardRestarts(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, _ *machine, b *Board) {
		var looks atomic.Int64
		b.node.Look = func(func(fsm.BriefView)) error {
			if looks.Add(1) == 1 {
				panic("planted")
			}
			time.Sleep(time.Millisecond)
			return errors.New(time.Now().Truncate(time.Minute).String())
		}
		watch(t, b, who, "").Close()
		synctest.Wait()
		for range 2 {
			v := watch(t, b, who, "")
			want := time.Now().Truncate(time.Minute).String()
			require.Equal(t, want, next(t, v).Problem, "the page is outdated, or lacks the problem")
			v.Close()
			time.Sleep(time.Minute)
		}
	})
}
