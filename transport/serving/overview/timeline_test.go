package overview

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
)

// The timeline includes what happened before the lock was chosen, and each span only once.
func TestTimeline(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		one, two := m.open("one"), m.open("two")
		time.Sleep(time.Second)
		grant := m.acquire(one, "a")
		m.acquire(one, "other")
		time.Sleep(time.Second)
		m.acquire(two, "a")
		w := newSummarizer(b)
		w.fetch()
		time.Sleep(time.Second)
		m.release(one, grant.Grant) // both retained, and yet to be fetched
		v := &Viewer{board: b, caller: who, chosen: "a"}
		b.viewers[v] = struct{}{}
		end := new(int64(3000))
		want := []Span{
			{"one", one, true, 1000, end, "ok"}, {"two", two, false, 2000, end, "ok"}, {"two", two, true, 3000, nil, ""},
		}
		for range 2 {
			if diff := cmp.Diff(want, w.summarize(t.Context()).page(v).Chosen.Timeline); diff != "" {
				t.Errorf("want no difference, got:\n%s", diff)
			}
			w.fetch()
		}
	})
}

// A timeline has the last events without a gap, whether they were retained, followed or missed.
func TestTimelineIsBounded(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		one := m.open("one")
		v := &Viewer{board: b, caller: who, chosen: "a"}
		b.viewers[v] = struct{}{}
		w := newSummarizer(b)
		for _, how := range []string{"retained", "followed", "missed"} {
			for range eventsMax {
				time.Sleep(time.Second)
				m.release(one, m.acquire(one, "a").Grant)
				m.release(one, m.acquire(one, "b").Grant)
			}
			if how == "missed" {
				m.lose()
			}
			w.fetch()
			p := w.summarize(t.Context()).page(v)
			d := p.Chosen
			if len(d.Recent) != recentMax || len(d.Timeline) != eventsMax/2 || d.Recent[0].At != p.Now ||
				d.Since < d.Timeline[0].From-1000 || d.Since > d.Timeline[0].From {
				t.Errorf("%s: %d events, %d spans since %d", how, len(d.Recent), len(d.Timeline), d.Since)
			}
		}
		w.choose(nil)
		require.Nil(t, w.tally.names["a"].past, "the events outlive their viewer")
	})
}
