package backendtest

import (
	"errors"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func inspectClauses() []clause {
	return []clause{
		{"inspect shows what was acknowledged", 0, inspectOne},
		{"inspect has a semaphore's total of permits", semaphores, inspectPermits},
		{"inspect pages through names", 0, inspectPages},
		{"waiters are shown in their order", fair, inspectWaiters},
		{"a name that no client uses is in no list", 0, idleNames},
		{"the end of the list is empty", 0, inspectEnd},
		{"machine time and index never go back", 0, inspectTime},
	}
}

func inspectOne(t *testing.T, b backend.Backend) {
	s, waiting := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	n := name("inspect")
	if v := s.inspect(n); v.Kind != 0 || len(v.Holders)+len(v.Waiters) != 0 {
		t.Errorf("idle: %+v", v)
	}
	for range 20 {
		g := s.hold(n)
		v := s.inspect(n)
		if v.Kind != api.KindLock || len(v.Holders) != 1 {
			t.Fatalf("after an acknowledged acquire: %+v", v)
		}
		if h := v.Holders[0]; h.Session != s.id || h.Owner != "o" || h.Label != "backendtest" ||
			h.Mode != api.Exclusive || h.Count != 1 {
			t.Fatalf("holder %+v", h)
		}
		c := waiting.acquire(n, api.Forever, 0)
		waiting.want(waiting.do(c), api.StatusQueued)
		if v := s.inspect(n); len(v.Waiters) != 1 || v.Waiters[0].Session != waiting.id || v.Waiters[0].Position != 1 {
			t.Fatalf("after an acknowledged wait: %+v", v)
		}
		waiting.want(waiting.do(waiting.abandon(c.Seq)), api.StatusOK)
		s.want(s.do(s.release(g.Grant)), api.StatusOK)
		if v := s.inspect(n); v.Kind != 0 {
			t.Fatalf("after an acknowledged release: %+v", v)
		}
	}
	for _, q := range []backend.Query{{Name: "a\x00"}, {Limit: -1}, {Limit: 1001}} {
		if _, err := s.b.Inspect(s.ctx, q); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("%+v: got %v; want ErrInvalid", q, err)
		}
	}
}

// The list of holders can be truncated, so readers rely on the total.
func inspectPermits(t *testing.T, b backend.Backend) {
	s, n := openSession(t, b, api.Hour), name("permits")
	for _, permits := range []api.Permits{2, 3} {
		want := api.LockSpec{Name: n, Kind: api.KindSemaphore, Mode: api.Counted, Permits: permits, Limit: 9}
		s.want(s.do(s.acquireAs("o", 0, want)), api.StatusOK)
	}
	if v := s.inspect(n); v.PermitsHeld != 5 {
		t.Errorf("got %+v; want 5 permits held", v)
	}
}

func inspectPages(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	prefix := name("pages")
	want := []string{prefix + "/a", prefix + "/b", prefix + "/c", prefix + "/d", prefix + "/e"}
	for _, n := range want {
		s.hold(n)
	}
	s.hold(prefix + "0") // not under prefix/
	var got []string
	q := backend.Query{Prefix: prefix + "/", Limit: 2}
	for more := true; more; {
		v, err := s.b.Inspect(s.ctx, q)
		if err != nil {
			t.Fatal(err)
		}
		more = v.More
		if len(v.Locks) > 2 || more && len(v.Locks) == 0 {
			t.Fatalf("page %+v", v)
		}
		for _, l := range v.Locks {
			got = append(got, l.Name)
			q.After = l.Name
		}
	}
	if len(got) != len(want) {
		t.Fatalf("pages %q, want %q", got, want)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("pages %q, want %q", got, want)
		}
	}
	// A stale read can lag, but eventually agrees.
	for stale := 0; stale < len(want); {
		v, err := s.b.Inspect(s.ctx, backend.Query{Prefix: prefix + "/", Stale: true})
		if err != nil {
			t.Fatal(err)
		}
		stale = len(v.Locks)
	}
}

func inspectWaiters(t *testing.T, b backend.Backend) {
	n := name("waiters")
	first, _, _, _ := startWaiting(t, b, n, api.Forever)
	want := []api.SessionID{first.id}
	for range 4 {
		s := openSession(t, b, api.Hour)
		s.want(s.do(s.acquire(n, api.Hour, 0)), api.StatusQueued)
		want = append(want, s.id)
	}
	v := first.inspect(n)
	if len(v.Waiters) != len(want) || int(v.Waits) != len(want) || v.Holds != 1 {
		t.Fatalf("%+v, want %d waiters", v, len(want))
	}
	for i, w := range v.Waiters {
		if w.Session != want[i] || int(w.Position) != i+1 || w.Mode != api.Exclusive || w.Label != "backendtest" {
			t.Errorf("waiter %d is %+v, want session %d", i+1, w, want[i])
		}
	}
}

func idleNames(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	prefix := name("idle")
	g := s.hold(prefix + "/a")
	s.hold(prefix + "/b")
	s.inspect(prefix + "/c")
	s.want(s.do(s.release(g.Grant)), api.StatusOK)
	v, err := s.b.Inspect(s.ctx, backend.Query{Prefix: prefix})
	if err != nil || len(v.Locks) != 1 || v.Locks[0].Name != prefix+"/b" || v.More {
		t.Errorf("got %+v, %v; want only the name that is in use", v, err)
	}
}

func inspectEnd(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	n := name("end")
	s.hold(n)
	for _, q := range []backend.Query{{Prefix: n, After: n}, {Prefix: n + "/none"}, {Prefix: n, After: n, Limit: 1}} {
		if v, err := s.b.Inspect(s.ctx, q); err != nil || len(v.Locks) != 0 || v.More {
			t.Errorf("%+v: got %+v, %v; want an empty last page", q, v, err)
		}
	}
}

func inspectTime(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	for range 20 {
		g := s.hold(name("time"))
		v, err := s.b.Inspect(s.ctx, backend.Query{Limit: 1})
		if err != nil || v.At < g.At || v.Index < g.Index {
			t.Fatalf("%+v, %v; after %+v", v, err, g)
		}
		if next := s.hold(name("time")); next.At < v.At || next.Index <= g.Index {
			t.Fatalf("%+v after %+v", next, v)
		}
	}
}
