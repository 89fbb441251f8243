package workload_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi"
)

// A service stores locks as keys with a TTL, and has at most one bug.
type service struct {
	bug string

	mu    sync.Mutex
	locks map[string]lock
	token uint64
}

type lock struct {
	token uint64
	until time.Time
}

// has reports whether the name is locked with that token now.
func (s *service) has(name string, token uint64) bool {
	l, is := s.locks[name]
	return is && l.token == token && time.Now().Before(l.until)
}

func (s *service) Lock(_ context.Context, name string, ttl time.Duration) (workload.Lease, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.has(name, s.locks[name].token) {
		return workload.Lease{}, lockapi.ErrNotAcquired
	}
	s.token++
	token := s.token
	switch {
	case s.bug == "tokens fall":
		token = 1<<20 - token
	case s.bug == "refuses for nothing" && token%2 == 0: // a concurrent acquire explains most of them
		return workload.Lease{}, lockapi.ErrNotAcquired
	case s.bug == "ends early":
		ttl /= 2
	case s.bug == "forgets" && token%32 == 0: // like a service that fails over to an empty replica
		clear(s.locks)
	}
	s.locks[name] = lock{token, time.Now().Add(ttl)}
	answered := error(nil)
	if token%64 == 7 { // granted, but the response is lost
		answered = context.DeadlineExceeded
	}
	return workload.Lease{
		Token: token,
		Unlock: func(context.Context) error {
			s.mu.Lock()
			defer s.mu.Unlock()
			if !s.has(name, token) && s.bug != "unlocks whatever is there" {
				return lockapi.ErrNotHeld
			}
			delete(s.locks, name)
			return nil
		},
		Renew: func(context.Context) error {
			s.mu.Lock()
			defer s.mu.Unlock()
			switch {
			case s.bug == "renews what is over":
			case !s.has(name, token):
				return lockapi.ErrNotHeld
			}
			s.locks[name] = lock{token, time.Now().Add(ttl)}
			return nil
		},
	}, answered
}

// judged runs against the service in virtual time, and returns the history and verdict.
func judged(t *testing.T, bug string, lasts time.Duration) (h history.History, found checker.Linear) {
	synctest.Test(t, func(t *testing.T) {
		s := &service{bug: bug, locks: make(map[string]lock)}
		// Calls must take some time, or all timestamps would be equal.
		slow := func(ctx context.Context, name string, ttl time.Duration) (workload.Lease, error) {
			time.Sleep(time.Millisecond)
			l, err := s.Lock(ctx, name, ttl)
			unlock, renew := l.Unlock, l.Renew
			l.Unlock = func(ctx context.Context) error { time.Sleep(time.Millisecond); return unlock(ctx) }
			l.Renew = func(ctx context.Context) error { time.Sleep(time.Millisecond); return renew(ctx) }
			return l, err
		}
		record := history.NewRecorder()
		time.Sleep(time.Millisecond) // a Return of 0 means no response
		load := workload.Leases{Lock: slow, Seed: 1, Time: lasts, TTL: 200 * time.Millisecond}
		load.Run(t.Context(), record)
		h = record.History()
	})
	require.NoError(t, h.Validate())
	return h, checker.Linearizable(h, time.Minute)
}

// A correct service passes, whatever its clients do, and they try every operation.
func TestLeases(t *testing.T) {
	h, found := judged(t, "", 20*time.Second)
	if found.Verdict != verdict.Pass {
		t.Fatalf("got %v, %v; want %v", found.Verdict, found.Findings, verdict.Pass)
	}
	outcomes := make(map[string]int)
	for i := range h {
		outcomes[strings.TrimSpace(fmt.Sprintln(h[i].Kind, h[i].Status, h[i].Code))]++
	}
	for _, want := range []string{"acquire ok", "acquire fail busy", "acquire unknown", "release ok",
		"release fail no_session",
		"release fail not_held", "renew ok", "renew fail no_session"} {
		if outcomes[want] == 0 {
			t.Errorf("%s: never; %v", want, outcomes)
		}
	}
}

// Each bug is found.
func TestLeasesOfBadLocks(t *testing.T) {
	for _, bug := range []string{"tokens fall", "refuses for nothing", "ends early", "forgets",
		"unlocks whatever is there", "renews what is over"} {
		t.Run(bug, func(t *testing.T) {
			_, found := judged(t, bug, 5*time.Second)
			// The scheduler orders simultaneous calls at random, and in about one short history
			// of a hundred, no client notices a late renewal.
			if found.Verdict == verdict.Pass {
				_, found = judged(t, bug, 30*time.Second)
			}
			if found.Verdict != verdict.Violated {
				t.Fatalf("got %v, %v; want %v", found.Verdict, found.Findings, verdict.Violated)
			}
			t.Log(found.Findings[0])
		})
	}
}

// Clients back off when the service fails fast, because too many unknown outcomes stall the search.
func TestLeasesOfUnavailableService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down := func(context.Context, string, time.Duration) (workload.Lease, error) {
			return workload.Lease{}, errors.New("connection refused")
		}
		record := history.NewRecorder()
		time.Sleep(time.Millisecond)
		load := workload.Leases{Lock: down, Seed: 1, Clients: 4, Time: 20 * time.Second, TTL: time.Second}
		load.Run(t.Context(), record)
		if n := len(record.History()); n < 2*4*20 || n > 2*4*(4*20+1) { // an open and an acquire, four times per TTL
			t.Errorf("%d operations", n)
		}
	})
}
