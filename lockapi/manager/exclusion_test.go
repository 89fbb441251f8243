package manager_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/manager"
)

// room is a lock's capacity: one writer, or this many readers.
const room = 1 << 20

// A use is a registered lock, and how much of its room it takes.
type use struct {
	service int // index of the machine
	want    lockapi.LockSpec
	takes   int64
	of      int64 // the room
	lock    *atomic.Int64
}

// uses are the locks by registered name. Two names with the same lock are not acquired together.
func uses() map[string]use {
	all := map[string]use{}
	for i, place := range []string{"east", "west"} {
		for _, lock := range []string{"/1", "/2", "/3"} {
			counter := new(atomic.Int64)
			all["read "+place+lock] = use{i, lockapi.Shared("lock" + lock), 1, room, counter}
			all["write "+place+lock] = use{i, lockapi.Exclusive("lock" + lock), room, room, counter}
		}
		all["permits "+place] = use{i, lockapi.Permits("permits", 2, 5), 2, 5, new(atomic.Int64)}
	}
	return all
}

// A hundred goroutines acquire random sets through two managers with three clients of two services.
// No holds conflict, no acquire hangs, and in the end nothing is held.
func TestExclusion(t *testing.T) {
	const goroutines, rounds = 100, 12
	east, west := newMachine(t), newMachine(t)
	all := uses()
	shared := west.service("west")
	var managers []*manager.Manager
	for range 2 {
		m := manager.New()
		services := []manager.Service{east.service("east"), shared}
		for name, u := range all { // in random order
			register(t, m, name, services[u.service], u.want)
		}
		managers = append(managers, m)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 4*waitTimeout) // enough for a busy host
	defer cancel()
	var running sync.WaitGroup
	for i := range goroutines {
		running.Go(func() {
			for range rounds {
				useSome(ctx, t, managers[i%2], all)
			}
		})
	}
	running.Wait()
	east.wantIdle()
	west.wantIdle()
	for _, m := range managers {
		s := m.Stats().Total
		if s.Held != 0 || s.Waiting != 0 || s.Lost != 0 || s.Failures != 0 || s.Acquisitions != s.Releases ||
			s.Contentions == 0 {
			t.Errorf("got %+v; want every acquire released, some contention, and no failure", s)
		}
	}
}

// useSome acquires a random set, sometimes with a short timeout, and checks that it is within
// capacity.
func useSome(ctx context.Context, t *testing.T, m *manager.Manager, all map[string]use) {
	var names []string
	chosen := map[*atomic.Int64]bool{}
	for name, u := range all { // in random order
		if !chosen[u.lock] && rand.IntN(4) == 0 {
			names, chosen[u.lock] = append(names, name), true
		}
	}
	if len(names) == 0 {
		return
	}
	impatient := rand.IntN(4) == 0
	within, cancel := ctx, context.CancelFunc(func() {})
	if impatient {
		within, cancel = context.WithTimeout(ctx, rand.N(20*time.Millisecond))
	}
	defer cancel()
	h, err := m.AcquireAll(within, names...)
	if err != nil {
		if !impatient || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%q: got %v; want at most the timeout of an impatient caller", names, err)
		}
		return
	}
	for _, name := range names {
		if u := all[name]; u.lock.Add(u.takes) > u.of {
			t.Errorf("%q is held by others, too", name)
		}
	}
	runtime.Gosched()
	for _, name := range names {
		all[name].lock.Add(-all[name].takes)
	}
	if err := h.Release(ctx); err != nil {
		t.Errorf("%q: got %v; want no error", names, err)
	}
}
