package overview

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lockd-io/lockd/transport/serving/history"
)

// The first viewer sees the last minutes, including steps without entries and another node's
// latencies.
func TestTrends(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		check := func(want Trends) {
			t.Helper()
			b.node.Survey(0, time.Minute)
			v := &Viewer{board: b, caller: who}
			if diff := cmp.Diff(want, newSummarizer(b).summarize(t.Context()).page(v).Trends); diff != "" {
				t.Errorf("want no difference, got:\n%s", diff)
			}
		}
		one, two := m.open("one"), m.open("two")
		grant := m.acquire(one, "a")
		m.acquire(one, "b")
		m.acquire(two, "a")
		m.history.Committed(time.Millisecond)
		m.history.Committed(2 * time.Millisecond)
		time.Sleep(10 * time.Second)
		m.release(one, grant.Grant)
		m.history.Committed(7 * time.Millisecond)
		time.Sleep(10 * time.Second)
		check(Trends{
			Step: 5000, Grants: []float64{0, 0.2, 0, 0.4}, Commit: []float64{0, 7, 0, 1.5},
			Sessions: []int{2, 2, 2, 2}, Held: []int{2, 2, 2, 2}, Waiting: []int{0, 1, 1, 1},
		})

		time.Sleep(time.Hour)
		zeros, twos := make([]float64, history.Steps), slices.Repeat([]int{2}, history.Steps)
		check(Trends{5000, zeros, twos, twos, make([]int, history.Steps), zeros})

		m.history.Reset()
		check(Trends{5000, []float64{}, []int{}, []int{}, []int{}, []float64{}})
	})
}
