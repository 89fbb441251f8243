package main

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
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
