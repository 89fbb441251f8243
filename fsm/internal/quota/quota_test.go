package quota

import (
	"fmt"
	"testing"
)

// TestGreedy: whatever greedy identities take in turn, a modest one gets what it needs.
func TestGreedy(t *testing.T) {
	for r := range resources {
		q, most := New(), 0
		for n := range 1000 {
			greedy := q.Identify(fmt.Sprint("greedy", n))
			share := Share(q.Total(r), limits[r].max)
			if _, ok := q.Check(greedy, r, share); !ok {
				t.Fatalf("%s: identity %d cannot have its share", r.Name(), n)
			}
			if e, ok := q.Check(greedy, r, share+1); ok || e.Identity != greedy.Name {
				t.Fatalf("%s: identity %d can have more than its share: %+v", r.Name(), n, e)
			}
			q.Add(greedy, r, share)
			most = max(most, share)
			needs := map[int]int{
				1: limits[r].max / 20, 10: limits[r].max / 150, 100: limits[r].max / 10_000, 999: limits[r].max / 1_000_000,
			}
			if e, ok := q.Check(q.Identify("modest"), r, needs[n]); !ok {
				t.Errorf("%s: after %d greedy identities another one cannot have %d: %v", r.Name(), n+1, needs[n], e)
			}
		}
		if most < limits[r].max*4/10 {
			t.Errorf("%s: a single identity can use only %d", r.Name(), most)
		}
		if e, ok := q.Check(nil, r, limits[r].max/reservePart); !ok {
			t.Errorf("%s: nodes have no reserve: %v", r.Name(), e)
		}
		if e, ok := q.Check(nil, r, limits[r].max); ok || e.Identity != "" {
			t.Errorf("%s: nodes have no limit", r.Name())
		}
	}
}

// TestAccounts: an account is there as long as its identity has something, and a clone of the
// accounts does not change.
func TestAccounts(t *testing.T) {
	q := New()
	a := q.Identify("a")
	q.Add(a, Sessions, 2)
	before := q.Accounts()
	q.Add(a, Sessions, -1)
	q.Add(a, Waiters, 1)
	if old, _ := before.Min(); old.Use != (Use{Sessions: 2}) {
		t.Errorf("a clone has changed: %+v", old)
	}
	if q.Identify("a") != a {
		t.Error("an identity has two objects")
	}
	q.Add(a, Sessions, -1)
	q.Add(a, Waiters, -1)
	for n := range 3 * idleMax { // clients that come and go leave nothing
		i := q.Identify(fmt.Sprint(n))
		q.Add(i, Grants, 1)
		q.Add(i, Grants, -1)
		q.Identify(fmt.Sprint("rejected", n))
		q.Trim(func(*Identity) {})
	}
	if len(q.byName) > idleMax || q.accounts.Len() > 0 || q.total != (Use{}) {
		t.Errorf("%d identities are remembered, and %d have accounts: %v", len(q.byName), q.accounts.Len(), q.total)
	}
	q.Add(a, Grants, 1)
	if q.Identify("a") != a {
		t.Error("an identity that was forgotten has two objects")
	}
	if first, second := q.Identify("new"), q.Identify("new"); first != second {
		t.Error("an identity that uses nothing yet has two objects")
	}
	if n := testing.AllocsPerRun(100, func() { q.Add(a, Waiters, 1); q.Add(a, Waiters, -1); q.Identify("a") }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
