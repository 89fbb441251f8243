//go:build external

package stores

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

const (
	// ttl is long enough for a restart on an overloaded host.
	ttl           = 30 * time.Second
	renewalPeriod = ttl / 3
	// The mirror publishes only one of these prefixes.
	unpublished, published = "unpublished/", "published/"
)

// A contest is a lock with a holder and a waiter.
type contest struct {
	held    *lockapi.Grant
	waiting *lockapi.Pending
}

// A scene is a store and two clients with backends of their own. One holds, and the other waits.
type scene struct {
	t              *testing.T
	authority      *authority
	store          store
	holder, waiter *lockapi.Client
	log            kit.LogBuffer
	pulses         []*lockapi.Grant // one uncontested lock for each client, which shows its renewals
	contests       []contest
	names          int // used so far

	lost, failed int // locks and waiters
}

func newScene(t *testing.T, start setup) *scene {
	s := &scene{t: t, authority: newAuthority(t)}
	s.store = start(t, s.authority)
	t.Cleanup(func() {
		if text := s.log.String(); t.Failed() {
			t.Logf("the clients' log:\n%s", text[max(0, len(text)-3000):])
		}
	})
	s.holder = s.connect("holder")
	s.waiter = s.connect("waiter")
	s.contests = s.contend()
	return s
}

func (s *scene) connect(label string) *lockapi.Client {
	logger := slog.New(slog.NewTextHandler(&s.log, nil)).With("client", label)
	c, err := lockapi.Open(s.t.Context(), s.store.url(), lockapi.Options{TTL: ttl, Label: label, Logger: logger})
	require.NoError(s.t, err)
	s.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = c.Close(ctx) // the cleanup of a restarted server has run already
	})
	s.pulses = append(s.pulses, storetest.Hold(s.t, c.Mutex(label)))
	return c
}

func (s *scene) count() counts {
	return s.store.count().add(counts{clientLines: lines(s.log.String())})
}

// contend starts a contest for a new name under each prefix.
func (s *scene) contend() (started []contest) {
	for _, prefix := range []string{unpublished, published} {
		s.names++
		name := fmt.Sprint(prefix, s.names)
		c := contest{storetest.Hold(s.t, s.holder.Mutex(name)), s.waiter.Mutex(name).AcquireAsync(s.t.Context())}
		position, err := c.waiting.Position(storetest.Context(s.t))
		require.NoError(s.t, err)
		require.Equal(s.t, 1, position, "the waiter's position for %s", name)
		started = append(started, c)
	}
	return started
}

// awaitRenewals waits until both clients have renewed their sessions since a time, or lost them.
func (s *scene) awaitRenewals(since time.Time) {
	const localLease = ttl - ttl/10
	for _, g := range s.pulses {
		kit.WaitFor(s.t, g.Name+" renews", func() bool { return g.ValidUntil().Sub(since) > localLease || !g.Valid() })
	}
}

// check counts the lost locks and the failed waiters, and stops the test if there are any.
func (s *scene) check() {
	held := slices.Clone(s.pulses)
	for _, c := range s.contests {
		held = append(held, c.held)
		select {
		case <-c.waiting.Done():
			if _, err := c.waiting.Result(); err != nil {
				s.failed++
				s.t.Errorf("the waiter for %s has failed: %v", c.held.Name, err)
			} else if c.held.Valid() {
				s.t.Errorf("%s has two holders", c.held.Name)
			}
		default:
		}
	}
	for _, g := range held {
		if !g.Valid() {
			s.lost++
			s.t.Errorf("%s is lost: %v", g.Name, g.Err())
		} else if mirror, ok := s.store.(mirrorStore); ok {
			mirror.checkMirrored(g)
		}
	}
	if s.lost+s.failed > 0 {
		s.t.FailNow()
	}
}

// handOver ends contests: each waiter must get its lock, with a higher token.
func (s *scene) handOver(contests []contest) {
	ctx := storetest.Context(s.t)
	for _, c := range contests {
		if err := c.held.Release(ctx); err != nil {
			s.lost++
			s.t.Fatalf("the holder of %s: %v", c.held.Name, err)
		}
		stop := context.AfterFunc(ctx, c.waiting.Cancel)
		next, err := c.waiting.Result()
		stop()
		if err != nil {
			s.failed++
			s.t.Fatalf("the waiter for %s has failed: %v", c.held.Name, err)
		}
		assert.Greater(s.t, next.Token, c.held.Token)
		assert.NoError(s.t, next.Release(ctx))
	}
}
