package session

import (
	"container/heap"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/internal/async"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/mailbox"
)

// silent is a Backend that never responds.
type silent struct{ backend.Backend }

func (silent) Capabilities() capability.Set { return capability.Set{Expiry: true} }

// testSession returns a session that is not running, with the default TTL. Its clock starts at one
// hour.
func testSession(t *testing.T, b backend.Backend) *Session {
	t.Helper()
	start := time.Now().Add(-time.Hour)
	c, err := NewClient(Clocked{Backend: b, Now: func() time.Duration { return time.Since(start) }}, Config{
		NewGrant: func(string, api.Token) *Grant { return new(Grant) },
	})
	require.NoError(t, err)
	s := newSession(c)
	t.Cleanup(func() { s.end(backend.ErrClosed); s.tasks.Wait() })
	return s
}

// renewing responds to renewals after a delay, and records when each was first sent.
type renewing struct {
	silent
	delay     time.Duration
	status    api.Status
	lastEvent api.EventID
	start     time.Time
	mu        sync.Mutex // guards sent
	sent      []time.Duration
}

func (b *renewing) Do(ctx context.Context, c api.Command) (api.Result, error) {
	b.mu.Lock()
	if int(c.Seq) > len(b.sent) {
		b.sent = append(b.sent, time.Since(b.start))
	}
	b.mu.Unlock()
	select {
	case <-time.After(b.delay):
		r := api.Renewed(0, b.lastEvent)
		r.Status = b.status
		return r, nil
	case <-ctx.Done():
		return api.Result{}, backend.ErrUnknown
	}
}

// A requested renewal waits for the one in flight, but not for long. A session that has missed
// events keeps renewing, at a limited rate.
func TestRequestedRenewals(t *testing.T) {
	const ms, hedge = time.Millisecond, backend.DefaultTTL / hedgeDivisor
	for _, test := range []struct {
		delay           time.Duration
		lastEvent       api.EventID
		requested, sent []time.Duration
	}{
		{10 * ms, 0, []time.Duration{0, 20 * ms}, []time.Duration{0, 20 * ms}},
		{50 * ms, 0, []time.Duration{0, 10 * ms, 20 * ms}, []time.Duration{0, 50 * ms}},
		{time.Hour, 0, []time.Duration{0, hedge - 1, hedge}, []time.Duration{0, hedge}},
		{10 * ms, 1, []time.Duration{0}, []time.Duration{0, 100 * ms, 200 * ms}},
		{200 * ms, 1, []time.Duration{0}, []time.Duration{0, 200 * ms}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := &renewing{delay: test.delay, status: api.StatusOK, lastEvent: test.lastEvent, start: time.Now()}
			s := testSession(t, b)
			s.beginRenewals()
			for _, at := range test.requested {
				time.Sleep(at - time.Since(b.start))
				s.wantRenewal()
				synctest.Wait()
			}
			time.Sleep(250 * ms)
			b.mu.Lock()
			defer b.mu.Unlock()
			if !slices.Equal(b.sent, test.sent) {
				t.Errorf("%+v: sent at %v", test, b.sent)
			}
		})
	}
}

// A session that never expires checks the clock often only while a grant has a deadline.
func TestClockChecksWithoutExpiry(t *testing.T) {
	for grants := range 2 {
		synctest.Test(t, func(t *testing.T) {
			s := testSession(t, silent{})
			s.life = time.Duration(api.TTLMax)
			for range grants {
				heap.Push(&s.maxHolds, &Grant{until: api.Instant(9 * api.Hour), ends: 9 * time.Hour})
			}
			s.beginRenewals()
			synctest.Wait()
			if d := s.renewals.nextCheck - s.now(); (d <= s.ttl/hedgeDivisor) != (grants > 0) {
				t.Errorf("%v grants: the next check is in %v", grants, d)
			}
		})
	}
}

// Renewals are spread around a third of the TTL, on a grid that a process's sessions share.
func TestRenewAt(t *testing.T) {
	const ttl = 120 * time.Second
	var all []time.Duration
	for range 1000 {
		all = append(all, renewAt(time.Hour, ttl)-time.Hour)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	if !slices.Equal(all, []time.Duration{36 * time.Second, 39 * time.Second, 42 * time.Second}) {
		t.Errorf("renewals after %v", all)
	}
}

// An overloaded node can delay any command, but not a renewal for long.
func TestRetryDelay(t *testing.T) {
	s, full := testSession(t, silent{}), &backend.OverloadError{RetryAfter: 5 * time.Second}
	if d := s.retryDelay(&api.Command{Op: api.OpRenew}, full, 0); d != s.ttl/hedgeDivisor {
		t.Errorf("a renewal waits for %v", d)
	}
}

// scriptedAsync lets a test respond to first attempts. Retries get no response.
type scriptedAsync struct {
	silent
	async     async.Backend
	first     chan firstAttempt
	retries   chan api.Command
	mailboxes chan *mailbox.Mailbox
	withdrawn atomic.Int32
}

type firstAttempt struct {
	api.Command
	respond func(api.Key, api.Result, error)
}

func (b *scriptedAsync) Async() *async.Backend { return &b.async }

func (b *scriptedAsync) Do(ctx context.Context, c api.Command) (api.Result, error) {
	b.retries <- c
	<-ctx.Done()
	return api.Result{}, backend.ErrUnknown
}

// withAsync calls test with a session that has just sent its first renewal.
func withAsync(t *testing.T, test func(t *testing.T, s *Session, b *scriptedAsync, first firstAttempt)) {
	synctest.Test(t, func(t *testing.T) {
		b := &scriptedAsync{
			first: make(chan firstAttempt, 100), retries: make(chan api.Command, 100),
			mailboxes: make(chan *mailbox.Mailbox, 100),
		}
		b.async.Owner = b
		b.async.Start = func(c api.Command, respond func(api.Key, api.Result, error)) (func(), error) {
			b.first <- firstAttempt{c, respond}
			return func() { b.withdrawn.Add(1) }, nil
		}
		b.async.Attach = func(context.Context, backend.Attachment) (*mailbox.Mailbox, error) {
			m := mailbox.ForListener(new(sync.WaitGroup))
			b.mailboxes <- m
			return m, nil
		}
		s := testSession(t, b)
		s.beginRenewals()
		first := <-b.first
		synctest.Wait()
		test(t, s, b, first)
	})
}

func TestAsyncRenewalsKeepTheirPace(t *testing.T) {
	withAsync(t, func(t *testing.T, s *Session, b *scriptedAsync, a firstAttempt) {
		for range 50 {
			sent := time.Now()
			a.respond(a.Key(), api.Result{Status: api.StatusOK}, nil)
			a = <-b.first
			if d := time.Since(sent); d < s.ttl/4 || d > s.ttl*11/30 || len(b.retries) > 0 {
				t.Fatalf("renewed after %v, with %d retries", d, len(b.retries))
			}
		}
	})
}

// The hedge is the same command. The first attempt can still win, and counts from when it was sent.
func TestOverdueAsyncRenewalIsHedged(t *testing.T) {
	withAsync(t, func(t *testing.T, s *Session, b *scriptedAsync, a firstAttempt) {
		sent := s.now()
		s.mu.Lock()
		s.seen++
		s.unlock()
		hedge := <-b.retries
		if d := s.now() - sent; d != s.ttl/hedgeDivisor || hedge.Key() != a.Key() || hedge.Seen != a.Seen {
			t.Errorf("after %v: %+v", d, hedge)
		}
		require.Zero(t, b.withdrawn.Load(), "the first attempt was withdrawn")
		a.respond(a.Key(), api.Result{Status: api.StatusOK}, nil)
		s.mu.Lock()
		defer s.unlock()
		if s.lease.LastSent() != sent || s.renewals.inFlight != 1 {
			t.Errorf("the lease counts from %v, want %v; %d in flight", s.lease.LastSent(), sent, s.renewals.inFlight)
		}
	})
}

func TestRejectedAsyncRenewalIsRetriedAfterAPause(t *testing.T) {
	withAsync(t, func(t *testing.T, s *Session, b *scriptedAsync, a firstAttempt) {
		sent := s.now()
		a.respond(a.Key(), api.Result{}, backend.Overloaded("commands", 1))
		retry := <-b.retries
		if d := s.now() - sent; d == 0 || d >= s.ttl/hedgeDivisor || retry.Key() != a.Key() {
			t.Errorf("after %v: %+v", d, retry)
		}
	})
}

func TestAsyncRenewalReportsTheEnd(t *testing.T) {
	withAsync(t, func(t *testing.T, s *Session, _ *scriptedAsync, a firstAttempt) {
		a.respond(a.Key(), api.Result{Status: api.StatusSessionGone}, nil)
		synctest.Wait()
		require.ErrorIs(t, s.cause(), backend.ErrSessionGone, "the session is still open")
	})
}

// A renewal that was resent later would keep locks alive that the client has given up.
func TestAsyncRenewalIsWithdrawn(t *testing.T) {
	withAsync(t, func(t *testing.T, s *Session, b *scriptedAsync, _ firstAttempt) {
		s.end(backend.ErrClosed)
		require.EqualValues(t, 1, b.withdrawn.Load(), "it outlives the session")
	})
}

// Shared timers fire on a grid, but a grant's context must end on time.
func TestAsyncGrantExpiresOnTime(t *testing.T) {
	withAsync(t, func(t *testing.T, s *Session, _ *scriptedAsync, a firstAttempt) {
		a.respond(a.Key(), api.Result{Status: api.StatusOK}, nil)
		ctx, cancel := context.WithCancelCause(t.Context())
		g := &Grant{id: 1, heapIndex: -1, contexts: newGrantContexts(nil)}
		g.contexts.current.cancels = map[*context.CancelCauseFunc]bool{new(context.CancelCauseFunc(cancel)): false}
		s.mu.Lock()
		s.grants[g.id] = g
		s.deliver(g, s.now())
		until := s.validUntil(g)
		s.unlock()
		<-ctx.Done()
		if s.now() != until {
			t.Errorf("ended at %v, want %v", s.now(), until)
		}
	})
}

func TestListenerReattaches(t *testing.T) {
	withAsync(t, func(t *testing.T, s *Session, b *scriptedAsync, _ firstAttempt) {
		require.NoError(t, s.follow())
		(<-b.mailboxes).Close()
		time.Sleep(time.Second)
		require.Len(t, b.mailboxes, 1, "not attached again")
		(<-b.mailboxes).Add(&api.Outcome{
			Kind: api.OutcomeEnded, Result: api.Result{Status: api.StatusSessionGone},
		})
		time.Sleep(time.Second)
		require.Error(t, s.cause(), "the end was not delivered")
		require.Empty(t, b.mailboxes, "the end was not delivered")
	})
}

// Events that arrive with the attach's response wait for the listener.
func TestListenerThatIsBehindRequestsARenewal(t *testing.T) {
	for events, want := range map[api.EventID]bool{3: false, 100: true} {
		s := testSession(t, silent{})
		m := mailbox.ForListener(new(sync.WaitGroup))
		for i := range events {
			m.Add(&api.Outcome{Kind: api.OutcomeLoss, Event: i + 1})
		}
		m.Listen(&listener{session: s})
		if s.seen != events || s.renewals.wanted != want {
			t.Errorf("saw %d of %d events; wants a renewal: %t", s.seen, events, s.renewals.wanted)
		}
	}
}

// A pending release is handed to the backend before Release returns, and outlives a failed attempt.
func TestAsyncPendingRelease(t *testing.T) {
	for _, outcome := range []string{"response", "failure", "end"} {
		withAsync(t, func(t *testing.T, s *Session, b *scriptedAsync, renewal firstAttempt) {
			renewal.respond(renewal.Key(), api.Result{Status: api.StatusOK}, nil)
			s.client.config.BackgroundRelease = true
			g := s.allocGrant(1, api.LockSpec{Name: "x"}, 1, 0)
			g.owner = s.generatedOwner(&api.Command{})
			if err := g.Release(t.Context()); err != nil || len(b.first) != 1 {
				t.Fatalf("got %v and %d commands; want the release to be sent", err, len(b.first))
			}
			a := <-b.first
			done := s.pendingOn(func(*api.LockSpec) bool { return true })[0]
			switch outcome {
			case "response":
				a.respond(a.Key(), api.Result{Status: api.StatusOK}, nil)
			case "failure":
				a.respond(a.Key(), api.Result{}, backend.ErrUnknown)
				if again := <-b.retries; again.Key() != a.Key() || len(s.pendingReleases) != 1 {
					t.Errorf("got %+v; want the same release, still pending", again)
				}
				return
			default:
				s.end(backend.ErrSessionGone)
			}
			<-done
			if failed := outcome == "end"; (g.release.err != nil) != failed || (b.withdrawn.Load() == 1) != failed {
				t.Errorf("%s: got %v and %d withdrawals; want both only at the end", outcome, g.release.err, b.withdrawn.Load())
			}
		})
	}
}
