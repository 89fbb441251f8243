package manager_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/manager"
	"github.com/lockd-io/lockd/test/kit"
)

// Every acquire is counted once by how it ended, and every grant too.
func TestStats(t *testing.T) {
	machine := newMachine(t)
	m := manager.New()
	service := machine.service("")
	register(t, m, "a", service, lockapi.Exclusive("a"))
	register(t, m, "b", service, lockapi.Exclusive("b"))
	first := acquire(t, m, "a", "b")
	_, err := m.TryAcquire(timed(t), "a")
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired)
	next := make(chan *manager.Hold)
	go func() {
		h, err := m.Acquire(timed(t), "a")
		assert.NoError(t, err)
		next <- h
	}()
	kit.WaitFor(t, "it waits", func() bool { return len(machine.show("a").Waiters) == 1 })
	if a := m.Stats().Locks["a"]; a.Held != 1 || a.Waiting != 1 || a.Timeouts != 1 {
		t.Errorf("got %+v; want one hold, one waiter and one timeout", a)
	}
	release(t, first)
	release(t, <-next)
	s := m.Stats()
	a := s.Locks["a"]
	if a.Held != 0 || a.Waiting != 0 || a.Acquisitions != 2 || a.Releases != 2 || a.Lost != 0 || a.Failures != 0 ||
		a.WaitTime.Count() != 2 || a.HoldTime.Count() != 2 {
		t.Errorf("got %+v; want two acquires and two releases, all timed", a)
	}
	if len(s.Locks) != 2 || s.Total.Acquisitions != 3 || s.Total.Contentions != 1 || s.Total.HoldTime.Count() != 3 ||
		s.Total.HoldTime.Sum != a.HoldTime.Sum+s.Locks["b"].HoldTime.Sum {
		t.Errorf("got %+v; want totals that add up both locks", s)
	}
}

// A loss is counted even if the application never checks the grant, and is not counted again later.
func TestLossIsCounted(t *testing.T) {
	machine := newMachine(t)
	m := manager.New()
	service := machine.service("")
	register(t, m, "a", service, lockapi.Exclusive("a"))
	h := acquire(t, m, "a")
	machine.endSession(service.Client)
	kit.WaitFor(t, "the loss is counted", func() bool { return m.Stats().Total.Lost == 1 })
	if err := h.Release(timed(t)); !errors.Is(err, lockapi.ErrLost) || !strings.Contains(err.Error(), `"a"`) {
		t.Errorf("got %v; want ErrLost for a", err)
	}
	if s := m.Stats().Total; s.Lost != 1 || s.Releases != 0 || s.Held != 0 || s.HoldTime.Count() != 1 {
		t.Errorf("got %+v; want one loss that is timed, and no release", s)
	}
}

// A grant that ends without Hold.Release, by its own Release or with its client, is counted as
// released.
func TestOtherReleasesAreCounted(t *testing.T) {
	service := newMachine(t).service("")
	m := manager.New()
	register(t, m, "a", service, lockapi.Exclusive("a"))
	assert.NoError(t, acquire(t, m, "a").Grant("a").Release(timed(t)))
	acquire(t, m, "a")
	assert.NoError(t, service.Client.Close(timed(t)))
	kit.WaitFor(t, "both are counted", func() bool { return m.Stats().Total.Releases == 2 })
	if s := m.Stats().Total; s.Held != 0 || s.Lost != 0 {
		t.Errorf("got %+v; want nothing held or lost", s)
	}
}

// A release frees its own locks at all services, and reports each error.
func TestReleaseAtAllServices(t *testing.T) {
	p := newPair(t)
	both, one := acquire(t, p.Manager, "a", "b"), acquire(t, p.Manager, "c")
	p.deaf.silent.Store(true)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := both.Release(ctx); !errors.Is(err, lockapi.ErrUnknown) || !strings.Contains(err.Error(), `"a"`) {
		t.Errorf("got %v; want ErrUnknown for a", err)
	}
	assert.False(t, both.Grant("b").Valid())
	assert.True(t, one.Valid())
	p.deaf.silent.Store(false)
	release(t, one)
	p.two.wantIdle()
	release(t, both) // waits for the same response
	p.one.wantIdle()
	if s := p.Stats().Total; s.Held != 0 || s.Releases != 3 {
		t.Errorf("got %+v; want three releases, and nothing held", s)
	}
}

// Every duration is in the bucket with the lowest bound that is not below it.
func TestHistogram(t *testing.T) {
	var h manager.Histogram
	bounds := 0
	for ; h.Bound(bounds) > 0; bounds++ {
		for _, d := range []time.Duration{h.Bound(bounds), h.Bound(bounds) + 1} {
			h = manager.Histogram{}
			h.Observe(d)
			want := bounds
			if d > h.Bound(bounds) {
				want++
			}
			if h.Buckets[want] != 1 || h.Sum != d || h.Count() != 1 {
				t.Errorf("%v: got %+v; want it alone, in bucket %d", d, h, want)
			}
		}
	}
	if bounds != len(h.Buckets)-1 || h.Bound(-1) != 0 {
		t.Errorf("%d bounds of %d buckets", bounds, len(h.Buckets))
	}
}
