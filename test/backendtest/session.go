package backendtest

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// testTimeout limits each test. Only a hang comes near it.
const testTimeout = time.Minute

// testContext returns a context that ends after testTimeout, or with the test.
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

// A retrying backend retries transient failures, as lockapi.Client does. The service can hold an
// election at any time, especially on a busy host.
type retrying struct{ backend.Backend }

func (p retrying) Do(ctx context.Context, c api.Command) (api.Result, error) {
	return untilResponse(ctx, func() (api.Result, error) { return p.Backend.Do(ctx, c) })
}

func (p retrying) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	return untilResponse(ctx, func() (<-chan api.Outcome, error) { return p.Backend.Attach(ctx, a) })
}

func (p retrying) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	return untilResponse(ctx, func() (backend.View, error) { return p.Backend.Inspect(ctx, q) })
}

func untilResponse[T any](ctx context.Context, call func() (T, error)) (T, error) {
	for {
		response, err := call()
		if !errors.Is(err, lockapi.ErrUnknown) && !errors.Is(err, lockapi.ErrUnavailable) ||
			errors.Is(err, lockapi.ErrClosed) || ctx.Err() != nil {
			return response, err
		}
		time.Sleep(10 * time.Millisecond) // between attempts
	}
}

// A session sends exactly the commands that a test asks for, without lockapi.Client's renewals.
type session struct {
	t       *testing.T
	b       retrying
	ctx     context.Context
	open    api.Command
	opened  api.Instant
	id      api.SessionID
	secret  api.Secret
	seq     api.Seq
	renewal api.Seq
	seen    api.EventID
}

// openSession opens a session.
func openSession(t *testing.T, b backend.Backend, ttl api.Duration) *session {
	t.Helper()
	s := &session{t: t, b: retrying{b}, ctx: testContext(t)}
	_, _ = rand.Read(s.secret[:])
	s.open = api.Command{Op: api.OpOpen, Nonce: nonce(), Secret: s.secret, TTL: ttl, Label: "backendtest"}
	r := s.do(s.open)
	if r.Status != api.StatusOK || r.Session == 0 {
		t.Fatalf("open: %+v", r)
	}
	s.id, s.opened = r.Session, r.At
	return s
}

func nonce() api.Nonce {
	var b [16]byte
	_, _ = rand.Read(b[:])
	return api.Nonce{Hi: binary.LittleEndian.Uint64(b[:8]), Lo: binary.LittleEndian.Uint64(b[8:])}
}

// name returns a name that no other test uses.
func name(prefix string) string { return prefix + "/" + rand.Text() }

// do returns the response to c.
func (s *session) do(c api.Command) api.Result {
	s.t.Helper()
	r, err := s.b.Do(s.ctx, c)
	if err != nil {
		s.t.Fatalf("%+v: got %v; want no error", c, err)
	}
	return r
}

// numbered fills in c's session and next sequence number.
func (s *session) numbered(c api.Command) api.Command {
	s.seq++
	c.Session = s.id
	c.Seq = s.seq
	c.Mark = s.seq
	c.Seen = s.seen
	return c
}

func (s *session) acquire(name string, wait, maxHold api.Duration) api.Command {
	c := s.acquireAs("o", wait, backend.Exclusive(name))
	c.MaxHold = maxHold
	return c
}

func (s *session) acquireAs(owner string, wait api.Duration, wants ...api.LockSpec) api.Command {
	return s.numbered(api.Command{Op: api.OpAcquire, Specs: wants, Owner: owner, Wait: wait})
}

func (s *session) release(g api.GrantID) api.Command {
	return s.numbered(api.Command{Op: api.OpRelease, Grant: g})
}

func (s *session) extend(g api.GrantID, maxHold api.Duration) api.Command {
	return s.numbered(api.Command{Op: api.OpExtend, Grant: g, MaxHold: maxHold})
}

func (s *session) abandon(target api.Seq) api.Command {
	return s.numbered(api.Command{Op: api.OpAbandon, Target: target})
}

func (s *session) renew() api.Command {
	s.renewal++
	return api.Command{Op: api.OpRenew, Session: s.id, Seq: s.renewal, Seen: s.seen}
}

// hold acquires a free name.
func (s *session) hold(name string) api.Result {
	s.t.Helper()
	return s.want(s.do(s.acquire(name, 0, 0)), api.StatusOK)
}

// want fails the test unless the response has the status.
func (s *session) want(r api.Result, status api.Status) api.Result {
	s.t.Helper()
	if r.Status != status {
		s.t.Fatalf("status %d, want %d: %+v", r.Status, status, r)
	}
	return r
}

func (s *session) attachment() backend.Attachment {
	s.renewal++
	return backend.Attachment{
		Session: s.id, Renewal: s.renewal, Seen: s.seen, Secret: s.secret,
	}
}

// attach returns the session's events.
func (s *session) attach(ctx context.Context) <-chan api.Outcome {
	s.t.Helper()
	events, err := s.b.Attach(ctx, s.attachment())
	if err != nil {
		s.t.Fatalf("attach: %v", err)
	}
	return events
}

// next returns the next event, skipping duplicates of acknowledged ones.
func (s *session) next(events <-chan api.Outcome) api.Outcome {
	s.t.Helper()
	for {
		select {
		case o, open := <-events:
			if !open {
				s.t.Fatal("the channel closed instead of an event")
			}
			if o.Event > s.seen || o.Event == 0 {
				return o
			}
		case <-s.ctx.Done():
			s.t.Fatal("no event came")
		}
	}
}

// nextIs returns the next event, which must have this kind and status.
func (s *session) nextIs(events <-chan api.Outcome, kind api.OutcomeKind, status api.Status) api.Outcome {
	s.t.Helper()
	o := s.next(events)
	if o.Kind != kind || o.Result.Status != status || o.Key.Session != s.id {
		s.t.Fatalf("event %+v, want kind %d with status %d", o, kind, status)
	}
	if o.Event > 0 && o.Event != s.seen+1 {
		s.t.Fatalf("event %d after %d", o.Event, s.seen)
	}
	return o
}

// wantEnd reads the events until the channel is closed.
func (s *session) wantEnd(events <-chan api.Outcome) {
	s.t.Helper()
	for {
		select {
		case _, open := <-events:
			if !open {
				return
			}
		case <-s.ctx.Done():
			s.t.Fatal("the channel stayed open")
		}
	}
}

// inspect returns the state of one name.
func (s *session) inspect(name string) api.LockView {
	s.t.Helper()
	v, err := s.b.Inspect(s.ctx, backend.Query{Name: name})
	if err != nil {
		s.t.Fatalf("inspect: %v", err)
	}
	if len(v.Locks) != 1 || v.Locks[0].Name != name {
		s.t.Fatalf("inspect of %q: %+v", name, v)
	}
	return v.Locks[0]
}
