package backendtest

import (
	"errors"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func sessionClauses() []clause {
	return []clause{
		{"a session that is not renewed ends", expires, expiry},
		{"a session that ends withdraws its waits", expires | fair, expiryWithdraws},
		{"a session that is renewed stays open", expires, renewal},
		{"close ends a session", 0, closeSession},
		{"a session ID is never reused", 0, sessionNumbers},
	}
}

// expiring returns a session that is not renewed and holds or waits for a lock. Its TTL is as short
// as the host allows: on a busy host, a session can expire before it gets that far.
func expiring(
	t *testing.T, b backend.Backend, n string, wait api.Duration,
) (s *session, events <-chan api.Outcome, response api.Result) {
	t.Helper()
	for ttl := api.TTLMin; ; ttl *= 2 {
		s = openSession(t, b, ttl)
		var err error
		if events, err = s.b.Attach(s.ctx, s.attachment()); err == nil {
			response = s.do(s.acquire(n, wait, 0))
			if response.Status != api.StatusSessionGone {
				return s, events, response
			}
		} else if !errors.Is(err, lockapi.ErrSessionGone) {
			t.Fatalf("attach: %v", err)
		}
	}
}

func expiry(t *testing.T, b backend.Backend) {
	n := name("expiry")
	next := openSession(t, b, api.Hour)
	granted := next.attach(next.ctx)
	s, events, held := expiring(t, b, n, 0)
	s.want(held, api.StatusOK)
	r := next.do(next.acquire(n, api.Forever, 0))
	s.nextIs(events, api.OutcomeEnded, api.StatusSessionGone)
	s.wantEnd(events)
	if r.Status == api.StatusQueued { // otherwise the session had already ended
		r = next.nextIs(granted, api.OutcomeGranted, api.StatusOK).Result
	}
	next.want(r, api.StatusOK)
	if r.At < s.opened.Add(s.open.TTL) {
		t.Errorf("granted at %d; the holder's session was opened at %d for %d", r.At, s.opened, s.open.TTL)
	}
	s.want(s.do(s.renew()), api.StatusSessionGone)
	s.want(s.do(s.acquire(n, 0, 0)), api.StatusSessionGone)
}

// renewal keeps renewing a session until another one expires that has the same TTL, was opened
// later, and is not renewed.
func renewal(t *testing.T, b backend.Backend) {
	const ttl = 2 * api.Second
	s := openSession(t, b, ttl)
	last := s.opened // or renewed
	late := func(r api.Result) bool { return r.Status == api.StatusSessionGone && r.At >= last.Add(ttl) }
	g := s.do(s.acquire(name("renewal"), 0, 0))
	other := openSession(t, b, ttl)
	ended, err := other.b.Attach(other.ctx, other.attachment())
	if late(g) || errors.Is(err, lockapi.ErrSessionGone) && late(other.do(other.renew())) {
		renewal(t, b) // one of them expired before its first renewal: start over
		return
	}
	s.want(g, api.StatusOK)
	if err != nil {
		t.Fatalf("attach: %v", err)
	}
	for {
		r := s.do(s.renew())
		if late(r) {
			break
		}
		s.want(r, api.StatusOK)
		if r.At < last {
			t.Fatalf("machine time went from %d to %d", last, r.At)
		}
		last = r.At
		select {
		case o := <-ended:
			if o.Kind != api.OutcomeEnded {
				t.Fatalf("got %+v; want the session's end", o)
			}
			if r := s.do(s.release(g.Grant)); !late(r) {
				s.want(r, api.StatusOK)
				return
			}
		case <-s.ctx.Done():
			t.Fatal("the other session did not end")
		default:
		}
	}
	renewal(t, b) // the renewal was late in machine time: start over
}

func closeSession(t *testing.T, b backend.Backend) {
	n := name("close")
	s := openSession(t, b, api.Hour)
	events := s.attach(s.ctx)
	s.hold(n)
	s.want(s.do(s.numbered(api.Command{Op: api.OpClose})), api.StatusOK)
	s.wantEnd(events)
	if v := s.inspect(n); v.Kind != 0 {
		t.Errorf("held by a closed session: %+v", v)
	}
	s.want(s.do(s.renew()), api.StatusSessionGone)
}

func expiryWithdraws(t *testing.T, b backend.Backend) {
	n := name("expiry")
	holder, next := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	granted := next.attach(next.ctx)
	held := holder.hold(n)
	s, events, waits := expiring(t, b, n, api.Forever)
	s.want(waits, api.StatusQueued)
	next.want(next.do(next.acquire(n, api.Forever, 0)), api.StatusQueued)
	s.nextIs(events, api.OutcomeEnded, api.StatusSessionGone)
	if v := next.inspect(n); len(v.Waiters) != 1 || v.Waiters[0].Session != next.id {
		t.Errorf("after the end of the first waiter: %+v", v)
	}
	holder.want(holder.do(holder.release(held.Grant)), api.StatusOK)
	next.nextIs(granted, api.OutcomeGranted, api.StatusOK)
}

func sessionNumbers(t *testing.T, b backend.Backend) {
	used := make(map[api.SessionID]bool)
	for range 5 {
		s := openSession(t, b, api.Hour)
		if used[s.id] {
			t.Errorf("session %d again", s.id)
		}
		used[s.id] = true
		s.want(s.do(s.numbered(api.Command{Op: api.OpClose})), api.StatusOK)
	}
}
