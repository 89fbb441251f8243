package session

import (
	"container/heap"
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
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
