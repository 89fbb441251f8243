package backendtest

import (
	"context"
	"errors"
	"path/filepath"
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
		{"a session is resumed", 0, resume},
		{"a client resumes the session of another", semaphores | atomically | fencing, clientsResume},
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
				t.Fatalf("%+v", o)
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

// resumed returns the session as the resuming process sees it. r is the response to its OpResume.
func (s *session) resumed(r api.Result) *session {
	return &session{
		t: s.t, b: s.b, ctx: s.ctx, id: s.id, secret: s.secret, seen: s.seen,
		incarnation: r.Incarnation, seq: r.NextSeq() - 1,
	}
}

func resume(t *testing.T, b backend.Backend) {
	holder, s := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	kept := name("kept")
	lost := name("lost")
	waited := name("waited")
	granted := name("granted")
	g := s.hold(kept)
	s.want(s.do(s.acquire(lost, 0, 50*api.Millisecond)), api.StatusOK)
	mine, theirs := holder.hold(granted), holder.hold(waited)
	first, second := s.acquire(granted, api.Forever, 0), s.acquire(waited, api.Forever, 0)
	s.want(s.do(first), api.StatusQueued)
	s.want(s.do(second), api.StatusQueued)

	c := api.Command{Op: api.OpResume, Session: s.id, Secret: s.secret, Nonce: nonce()}
	wrong := c
	wrong.Secret[0]++
	s.want(s.do(wrong), api.StatusBadSecret)
	r := s.want(s.do(c), api.StatusOK)
	if r.Session != s.id || r.Incarnation != 2 || r.NextSeq() != second.Seq+1 {
		t.Fatalf("%+v after seq %d", r, second.Seq)
	}
	if again := s.want(s.do(c), api.StatusOK); again.Incarnation != 2 {
		t.Errorf("the same resume again: %+v", again)
	}
	s.want(s.do(s.renew()), api.StatusFenced)
	if _, err := s.b.Attach(s.ctx, s.attachment()); !errors.Is(err, lockapi.ErrFenced) {
		t.Errorf("attach of the earlier incarnation: %v", err)
	}

	// The resuming process gets the later events, with the earlier process's sequence numbers.
	next := s.resumed(r)
	holder.want(holder.do(holder.release(mine.Grant)), api.StatusOK)
	events := next.attach(next.ctx)
	received := map[api.OutcomeKind]api.Outcome{}
	for len(received) < 2 {
		o := next.next(events)
		received[o.Kind], next.seen = o, max(next.seen, o.Event)
		if o.Key.Incarnation != 2 {
			t.Errorf("an event of incarnation %d", o.Key.Incarnation)
		}
	}
	if o := received[api.OutcomeGranted]; o.Key.Seq != first.Seq || o.Result.Status != api.StatusOK {
		t.Errorf("%+v, want the end of wait %d", o, first.Seq)
	}
	if o := received[api.OutcomeLoss]; o.Result.Status != api.StatusMaxHold {
		t.Errorf("%+v, want a loss", o)
	}
	page := next.page(backend.Query{})
	if len(page.Grants) != 2 || page.Grants[0].Grant != g.Grant || page.Grants[1].Seq != first.Seq ||
		len(page.Waits) != 1 || page.Waits[0].Seq != second.Seq {
		t.Errorf("%+v", page)
	}
	holder.want(holder.do(holder.release(theirs.Grant)), api.StatusOK)
	if o := next.nextIs(events, api.OutcomeGranted, api.StatusOK); o.Key.Seq != second.Seq {
		t.Errorf("%+v", o)
	}
	next.want(next.do(next.renew()), api.StatusOK)
	next.want(next.do(next.release(g.Grant)), api.StatusOK)
	next.hold(kept)

	c.Session, c.Nonce = 1<<60, nonce()
	s.want(s.do(c), api.StatusSessionGone)
}

func clientsResume(t *testing.T, b backend.Backend) {
	ctx := testContext(t)
	held, wanted := name("resumed"), name("wanted")
	o := lockapi.Options{Label: "backendtest", SessionFile: filepath.Join(t.TempDir(), "session")}
	open := func() *lockapi.Client {
		c, err := lockapi.New(b, o)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	other, old := newUser(t, b), open()
	blocking, err := other.Mutex(wanted).Acquire(ctx)
	if err != nil {
		t.Fatal(err)
	}
	g, err := old.All(lockapi.Permits(held, 1, 2), lockapi.Exclusive(held+"/b")).Acquire(ctx)
	if err != nil {
		t.Fatal(err)
	}
	failed := make(chan error, 1)
	go func() {
		_, err := old.Mutex(wanted).Acquire(ctx)
		failed <- err
	}()
	for waiting := 0; waiting == 0; {
		v, err := other.Inspect(ctx, wanted)
		if err != nil {
			t.Fatal(err)
		}
		waiting = len(v.Waiters)
	}
	next := open()
	found, err := next.Resume(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if len(found.Grants) != 1 || len(found.Waits) != 1 || found.Grants[0].TokenOf(held) != g.TokenOf(held) ||
		!found.Grants[0].Valid() {
		t.Fatalf("%+v", found)
	}
	// The earlier client is fenced.
	if err := <-failed; !errors.Is(err, lockapi.ErrFenced) {
		t.Errorf("the acquire of the earlier client: %v", err)
	}
	<-g.Context().Done()
	if cause := context.Cause(g.Context()); !errors.Is(cause, lockapi.ErrFenced) {
		t.Errorf("cause %v", cause)
	}
	if err := old.Close(ctx); err != nil {
		t.Errorf("close of the earlier client: %v", err)
	}
	if err := blocking.Release(ctx); err != nil {
		t.Fatal(err)
	}
	late, err := found.Waits[0].Acquire(ctx)
	if err != nil || late.Token <= blocking.Token {
		t.Errorf("the resumed wait: %+v, %v", late, err)
	}
	if err := next.Close(ctx); err != nil {
		t.Errorf("close: %v", err)
	}
	for _, n := range []string{held, held + "/b", wanted} {
		if v, err := other.Inspect(ctx, n); err != nil || v.HolderCount+v.WaiterCount != 0 {
			t.Errorf("%q is still in use: %+v, %v", n, v, err)
		}
	}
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
