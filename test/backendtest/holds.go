package backendtest

import (
	"errors"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func holdClauses() []clause {
	return []clause{
		{"max hold ends a grant", 0, maxHold},
		{"max hold lets the next in", 0, maxHoldLetsNextIn},
		{"max hold counts from the grant, not from the acquire", 0, maxHoldCountsFromGrant},
		{"max hold ends one grant of an owner, not the others", 0, maxHoldEndsOneGrant},
		{"the application learns that max hold has ended a grant", 0, maxHoldReachesApplication},
		{"an extension moves the deadline", 0, extends},
		{"an extension never moves the deadline closer", 0, extendsNeverCloser},
		{"an extension gives no deadline to a grant without one", 0, extendsNothing},
		{"only the session that has a grant can extend it", 0, extendsOwnOnly},
		{"a released grant cannot be extended", 0, extendsNoReleased},
		{"only the session that has a grant can release it", 0, releasesOwnOnly},
		{"an acquire may overtake its client's background release", 0, releasesInBackground},
		{"a min hold outlives its holder", keeps, minHold},
		{"the next waiter is granted when a min hold expires", keeps, minHoldLetsNextIn},
	}
}

func releasesInBackground(t *testing.T, b backend.Backend) {
	u, n := newUserWith(t, b, lockapi.Options{BackgroundRelease: true}), name("background")
	for range 3 {
		u.release(u.take(u.Mutex(n)))
		g, err := u.Mutex(n).Acquire(u.ctx)
		if err != nil {
			t.Fatalf("got %v; want the lock that the client has just released", err)
		}
		u.release(g)
	}
	if _, err := u.Inspect(u.ctx, n); err != nil { // waits for the release
		t.Fatal(err)
	}
	other := newUser(t, b)
	other.take(other.Mutex(n))
}

func minHold(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	released, dead := name("released"), name("dead")
	g := u.take(u.Mutex(released).WithMinHold(time.Hour))
	if err := g.Release(u.ctx); err != nil {
		t.Error(err)
	}
	s := openSession(t, b, api.Hour)
	c := s.acquire(dead, 0, 0)
	c.MinHold = api.Hour
	s.want(s.do(c), api.StatusOK)
	s.want(s.do(s.numbered(api.Command{Op: api.OpClose})), api.StatusOK)
	for _, n := range []string{released, dead} {
		u.refused(u.Mutex(n), lockapi.ErrNotAcquired)
		if v := s.inspect(n); len(v.Holders) != 1 || v.Holders[0].Session != 0 || v.Holders[0].Token <= api.Token(g.Token) {
			t.Errorf("got %+v; want one holder without a session, with a higher token", v)
		}
	}
}

func minHoldLetsNextIn(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	m := u.Mutex(name("next")).WithMinHold(100 * time.Millisecond)
	for range 2 {
		g, err := m.Acquire(u.ctx)
		if err != nil {
			t.Fatal(err)
		}
		if err := g.Release(u.ctx); err != nil {
			t.Error(err)
		}
	}
}

func maxHold(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	events := s.attach(s.ctx)
	n := name("maxhold")
	g := s.want(s.do(s.acquire(n, 0, 50*api.Millisecond)), api.StatusOK)
	if g.Until != g.At.Add(50*api.Millisecond) {
		t.Errorf("until %d, granted at %d", g.Until, g.At)
	}
	o := s.nextIs(events, api.OutcomeLoss, api.StatusMaxHold)
	if o.Result.Grant != g.Grant || o.Result.At < g.Until {
		t.Errorf("loss %+v of %+v", o, g)
	}
	s.seen = o.Event
	s.want(s.do(s.release(g.Grant)), api.StatusNotHeld)
	g = s.want(s.do(s.acquire(n, 0, 50*api.Millisecond)), api.StatusOK)
	r := s.do(s.extend(g.Grant, api.Hour))
	switch r.Status {
	case api.StatusOK:
		if r.Until < g.Until {
			t.Errorf("extended from %d to %d", g.Until, r.Until)
		}
		s.want(s.do(s.release(g.Grant)), api.StatusOK)
	case api.StatusNotHeld: // the grant ended before the extension arrived
	default:
		t.Errorf("extend: %+v", r)
	}
}

func maxHoldLetsNextIn(t *testing.T, b backend.Backend) {
	s, next := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	n := name("next")
	events := next.attach(next.ctx)
	g := s.want(s.do(s.acquire(n, 0, 50*api.Millisecond)), api.StatusOK)
	r := next.do(next.acquire(n, api.Forever, 0))
	if r.Status == api.StatusQueued { // otherwise it had already expired
		r = next.nextIs(events, api.OutcomeGranted, api.StatusOK).Result
	}
	next.want(r, api.StatusOK)
	if r.At < g.Until {
		t.Errorf("granted at %d, but held until %d", r.At, g.Until)
	}
	if v := s.inspect(n); len(v.Holders) != 1 || v.Holders[0].Session != next.id {
		t.Errorf("got %+v; want the next session as the only holder", v)
	}
}

func maxHoldCountsFromGrant(t *testing.T, b backend.Backend) {
	holder, s := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	n := name("count")
	events := s.attach(s.ctx)
	held := holder.hold(n)
	s.want(s.do(s.acquire(n, api.Forever, api.Hour)), api.StatusQueued)
	holder.want(holder.do(holder.release(held.Grant)), api.StatusOK)
	if r := s.nextIs(events, api.OutcomeGranted, api.StatusOK).Result; r.Until != r.At.Add(api.Hour) {
		t.Errorf("granted at %d until %d", r.At, r.Until)
	}
}

func maxHoldEndsOneGrant(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	n := name("one")
	events := s.attach(s.ctx)
	s.hold(n)
	short := s.want(s.do(s.acquire(n, 0, api.Millisecond)), api.StatusOK)
	if o := s.nextIs(events, api.OutcomeLoss, api.StatusMaxHold); o.Result.Grant != short.Grant {
		t.Errorf("lost %+v, want grant %d", o, short.Grant)
	}
	if v := s.inspect(n); len(v.Holders) != 1 || v.Holders[0].Count != 1 {
		t.Errorf("got %+v; want one holder with one grant", v)
	}
}

func maxHoldReachesApplication(t *testing.T, b backend.Backend) {
	u := newUserWith(t, b, lockapi.Options{TTL: 10 * time.Second})
	n := name("lost")
	other := u.take(u.Mutex(name("other")))
	hold := 300 * time.Millisecond // 200 ms is the margin
	g, err := u.Mutex(n).WithMaxHold(hold).Acquire(u.ctx)
	for errors.Is(err, lockapi.ErrLost) { // the response took longer than that
		hold *= 2
		g, err = u.Mutex(n).WithMaxHold(hold).Acquire(u.ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	<-g.Done()
	if cause := g.Err(); !errors.Is(cause, lockapi.ErrLost) || g.Valid() {
		t.Errorf("valid %v, cause %v", g.Valid(), cause)
	}
	if err := g.Release(u.ctx); !errors.Is(err, lockapi.ErrLost) {
		t.Errorf("release: %v", err)
	}
	if !other.Valid() {
		t.Error("another grant of the client has ended")
	}
}

// deadline returns the end of a grant that is acquired for before and then extended by more.
func deadline(t *testing.T, b backend.Backend, before, more api.Duration) (acquired, extended api.Result) {
	t.Helper()
	s := openSession(t, b, api.Hour)
	acquired = s.want(s.do(s.acquire(name("extend"), 0, before)), api.StatusOK)
	return acquired, s.want(s.do(s.extend(acquired.Grant, more)), api.StatusOK)
}

func extends(t *testing.T, b backend.Backend) {
	if _, r := deadline(t, b, api.Hour, 3*api.Hour); r.Until != r.At.Add(3*api.Hour) {
		t.Errorf("at %d until %d", r.At, r.Until)
	}
}

func extendsNeverCloser(t *testing.T, b backend.Backend) {
	if g, r := deadline(t, b, 3*api.Hour, api.Hour); r.Until != g.Until {
		t.Errorf("until %d, then until %d", g.Until, r.Until)
	}
}

func extendsNothing(t *testing.T, b backend.Backend) {
	if _, r := deadline(t, b, 0, api.Hour); r.Until != 0 {
		t.Errorf("until %d", r.Until)
	}
}

func extendsOwnOnly(t *testing.T, b backend.Backend) {
	s, other := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	n := name("extend")
	g := s.want(s.do(s.acquire(n, 0, api.Hour)), api.StatusOK)
	other.want(other.do(other.extend(g.Grant, 5*api.Hour)), api.StatusNotHeld)
	other.want(other.do(other.extend(1<<60, api.Hour)), api.StatusNotHeld)
	if r := s.do(s.extend(g.Grant, 1)); r.Until != g.Until {
		t.Errorf("until %d, then until %d", g.Until, r.Until)
	}
}

func extendsNoReleased(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	n := name("released")
	g := s.want(s.do(s.acquire(n, 0, api.Hour)), api.StatusOK)
	s.want(s.do(s.release(g.Grant)), api.StatusOK)
	s.want(s.do(s.extend(g.Grant, api.Hour)), api.StatusNotHeld)
	if v := s.inspect(n); v.Kind != 0 {
		t.Errorf("held again: %+v", v)
	}
}

func releasesOwnOnly(t *testing.T, b backend.Backend) {
	s, other := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	n := name("own")
	g := s.hold(n)
	for _, grant := range []api.GrantID{g.Grant, 0, 1 << 60} {
		other.want(other.do(other.release(grant)), api.StatusNotHeld)
	}
	other.want(other.do(other.acquire(n, 0, 0)), api.StatusBusy)
	s.want(s.do(s.release(g.Grant)), api.StatusOK)
	other.hold(n)
}
