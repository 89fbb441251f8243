package main

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// lowest is a rand.Source with which IntN returns 0, so that every tick is willing to wait.
type lowest struct{}

func (lowest) Uint64() uint64 { return 1 << 32 }

// tickBehindRun starts a run under the lock "a" that outlasts its slot. It returns a second client,
// after that has ticked in vain for the next slot, under the given lock.
func tickBehindRun(t *testing.T, name string) *client {
	t.Helper()
	session, err := lockapi.New(mem.New(), lockapi.Options{})
	require.NoError(t, err)
	defer session.Close(t.Context())
	newClient := func() *client {
		return &client{
			world: &world{}, name: name, way: way{lock: scheduled}, session: wayState{native: session},
			rng: rand.New(lowest{}),
		}
	}
	run, err := scheduled(t.Context(), newClient(), "a")
	require.NoError(t, err)
	defer run.release(t.Context())
	time.Sleep(jobEvery)
	c := newClient()
	require.False(t, c.attempt(t.Context()), "two runs overlap")
	return c
}

// The service refuses this tick although its lock is free. If the trace had it, the checker would
// report that no client gets a requested lock.
func TestRefusedTickIsNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		assert.Empty(t, tickBehindRun(t, "b").trace.Attempts)
	})
}

// This tick waits in its lock's queue until its window ends. Without it, the checker would miss a
// lock that stays free while ticks wait for it.
func TestTimedOutTickIsARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		assert.Len(t, tickBehindRun(t, "a").trace.Attempts, 1)
	})
}
