package advice

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/accesstest"
)

func TestOrderDescribesItsLatestClient(t *testing.T) {
	inBubble(t, func(m *machine, a *Advisor) {
		one, two := m.open("one", api.Hour), m.open("two", api.Hour)
		m.inTurn(one, "o", "outer", "a", "b")
		m.inTurn(one, "o", "outer", "b", "a")
		time.Sleep(time.Second)
		m.inTurn(two, "p", "a", "b") // the known order, but now without the outer lock
		time.Sleep(time.Second)
		want := []Order{{"a", "b", two, "two", "p", 1000, 2}, {"b", "a", one, "one", "o", 2000, 1}}
		if got := a.All().Orders; len(got) != 1 || !slices.Equal(got[0].Orders, want) {
			t.Errorf("got %+v; want the orders %v", got, want)
		}
	})
}

func TestHoldsAreForgottenAfterMissedChanges(t *testing.T) {
	inBubble(t, func(m *machine, a *Advisor) {
		one := m.open("one", api.Hour)
		m.inTurn(one, "o", "b", "a")
		m.acquire(one, "o", "a")
		time.Sleep(time.Second)
		m.changes.Reset(m.state.Applied()) // a might have been released
		time.Sleep(time.Second)
		m.acquire(one, "o", "b")
		time.Sleep(time.Second)
		if got := a.All().Orders; len(got) != 0 {
			t.Errorf("got %+v; want no order", got)
		}
	})
}

func TestWaitsAndRenewalsNeedTheRightToRead(t *testing.T) {
	who := accesstest.Open(t, "identities: []\nanyone: [{prefix: a, rights: [read]}]\n").Anonymous("test")
	inBubble(t, func(m *machine, a *Advisor) {
		a.Close() // the test scans
		one, two := m.open("one", api.Hour), m.open("two", api.Hour)
		m.acquire(one, "~1", "a", "secret")
		time.Sleep(time.Second)
		m.acquire(two, "~2", "a", "secret")
		time.Sleep(time.Minute)
		a.scan()
		for _, left := range []api.Duration{3, 1, 1, 2} { // two scans see the same renewal
			a.renewals.add(0, &api.SessionSummary{ID: one, Label: "one", TTL: 30 * api.Second, Left: left * api.Second})
		}
		if r := a.All().Renewals; len(r) != 1 || r[0] != (Renewal{one, "one", 30_000, 1000, 3, r[0].Explanation}) {
			t.Errorf("got %+v; want three late renewals of one", r)
		}
		got := a.Advice(who)
		if w := got.Waits; len(got.Renewals) != 0 || len(w) != 1 ||
			w[0] != (Wait{"a", "two", 60_000, "held", "one", 61_000, 0, w[0].Explanation}) {
			t.Errorf("got %+v; want only the wait for the readable lock", got)
		}
	})
}

func TestWaitForAPrefixHidesTheHolderBelow(t *testing.T) {
	var w longWait
	w.Availability = api.Availability{Reason: api.ReasonUsedBelow, Holder: &api.HolderView{Label: "secret"}}
	require.Empty(t, w.document().Holder, "the holder is shown")
}

func TestRemovedEntryDoesNotReturnFromTheOldGeneration(t *testing.T) {
	r := newRecent[int, int](1)
	r.put(1, 1)
	r.put(2, 2)
	r.remove(1)
	_, known := r.get(1)
	require.False(t, known, "the entry is still known")
}
