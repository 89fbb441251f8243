package main

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A client without a response waits until a possible grant has expired. If that wait were part of
// its attempt, the checker would report a waiter that is passed over.
func TestAttemptEndsBeforeBackOff(t *testing.T) {
	for _, w := range []way{{name: "DEL", lock: deleting}, {name: "Redisson", lock: redisson}} {
		synctest.Test(t, func(t *testing.T) {
			unreachable := &world{nodes: &nodes{addresses: []string{"no port"}}, names: []string{"a"}}
			c := &client{world: unreachable, way: w, rng: rand.New(rand.NewPCG(1, 2))}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go c.run(ctx)
			time.Sleep(ttl - time.Millisecond)
			c.mu.Lock()
			defer c.mu.Unlock()
			if n := len(c.trace.Attempts); n != 1 {
				t.Errorf("%s: %d attempts have ended within a TTL, want 1", w.name, n)
			}
		})
	}
}

// A client that needs two grants is not in the second one's queue until it has the first.
func TestSecondGrantIsRequestedAfterFirst(t *testing.T) {
	for _, w := range []way{{name: "nested", lock: nested}, {name: "upgraded", lock: upgraded}} {
		synctest.Test(t, func(t *testing.T) {
			session, err := lockapi.New(mem.New(), lockapi.Options{})
			require.NoError(t, err)
			defer session.Close(t.Context())
			c := &client{
				world: &world{names: []string{"outer"}}, name: "inner", way: w, session: wayState{native: session},
				rng: rand.New(rand.NewPCG(1, 2)),
			}
			if !c.attempt(t.Context()) {
				t.Fatalf("%s: no grant", w.name)
			}
			first := slices.MinFunc(c.trace.Attempts, func(a, b history.Attempt) int { return cmp.Compare(a.Token, b.Token) })
			for _, later := range c.trace.Attempts {
				if later != first && (later.Requested < first.From || later.Name != "inner") {
					t.Errorf("%s: %+v is requested before %+v is granted", w.name, later, first)
				}
				if later.Converted != (later != first && later.Name == first.Name) {
					t.Errorf("%s: %+v after %+v: wrong Converted", w.name, later, first)
				}
			}
		})
	}
}
