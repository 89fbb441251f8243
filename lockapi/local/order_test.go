//go:build linux || darwin

package local

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// A process closes the directory during its first poll of the log.
func TestCloseImmediately(t *testing.T) {
	dir := t.TempDir()
	mustOpen(t, dir)
	for range 500 {
		closeSoon(t, mustOpen(t, dir))
	}
}

// closeSoon fails the test if Close hangs.
func closeSoon(t *testing.T, b *Backend) {
	t.Helper()
	closed := make(chan error, 1)
	go func() { closed <- b.Close() }()
	select {
	case err := <-closed:
		require.NoError(t, err)
	case <-time.After(time.Minute):
		t.Fatal("Close does not return")
	}
}

// A process is paused in the middle of an append. Other calls end with their contexts and have no
// effect, and Close ends the rest.
func TestStoppedWriter(t *testing.T) {
	dir := t.TempDir()
	stopped, b := mustOpen(t, dir), mustOpen(t, dir)
	stopped.control.lock()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := b.Do(ctx, api.Command{Op: api.OpRead}); !errors.Is(err, lockapi.ErrUnavailable) ||
		!errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v; want ErrUnavailable and the context's error", err)
	}
	left := make(chan error)
	go func() {
		_, err := b.Do(t.Context(), api.Command{Op: api.OpRead})
		left <- err
	}()
	for waiting := 0; waiting == 0; {
		b.queue.mu.Lock()
		waiting = len(b.queue.calls)
		b.queue.mu.Unlock()
	}
	closeSoon(t, b)
	assert.ErrorIs(t, <-left, lockapi.ErrClosed)
	stopped.control.unlock()
	assert.NoError(t, stopped.Close())
}

// An idle process catches up before it takes the order lock, so that others need not wait.
func TestCatchesUpBefore(t *testing.T) {
	dir := t.TempDir()
	working, idle := mustOpen(t, dir), mustOpen(t, dir)
	for asleep := false; !asleep; time.Sleep(time.Millisecond) {
		idle.mu.Lock()
		asleep = idle.planned == never
		idle.mu.Unlock()
	}
	for first := working.control.flushed.Load(); working.control.flushed.Load() == first; {
		if _, err := working.Do(t.Context(), api.Command{Op: api.OpRead}); err != nil {
			t.Fatal(err)
		}
	}
	working.control.lock()
	defer working.control.unlock()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error)
	go func() {
		_, err := idle.Do(ctx, api.Command{Op: api.OpRead})
		ended <- err
	}()
	for began, caughtUp := time.Now(), false; !caughtUp; time.Sleep(time.Millisecond) {
		idle.mu.Lock()
		at := idle.replica.at
		idle.mu.Unlock()
		caughtUp = at >= working.control.flushed.Load()
		if !caughtUp && time.Since(began) > time.Minute {
			t.Errorf("it has applied %d of %d bytes", at, working.control.flushed.Load())
			break
		}
	}
	cancel()
	assert.ErrorIs(t, <-ended, lockapi.ErrUnavailable)
}

// A process dies holding the order lock, and the next one gets its slot. It has a different ticket,
// so a process that found the first one dead cannot steal its lock.
func TestSlotOfADeadOwner(t *testing.T) {
	dir := t.TempDir()
	keeper, dead := mustOpen(t, dir), mustOpen(t, dir)
	dead.control.lock()
	ticket := dead.control.order.Load()
	slot := dead.control.slot
	require.NoError(t, dead.Close())
	next := mustOpen(t, dir)
	if next.control.slot != slot || next.control.me.ticket() == ticket&^othersWait {
		t.Fatalf("slot %d after %d, with ticket %#x after %#x", next.control.slot, slot, next.control.me.ticket(), ticket)
	}
	take(t, next, "x", 1)
	if r := take(t, keeper, "x", 2); r.Status != api.StatusBusy {
		t.Errorf("got %+v; want StatusBusy", r)
	}
}

// A sleeper gets the order lock even if no process wakes it.
func TestSleeperIsNotWoken(t *testing.T) {
	for name, fail := range map[string]func(holder *Backend){
		"the holder dies":           func(holder *Backend) { holder.control.unlockSlot() },
		"the holder dies in unlock": func(holder *Backend) { holder.control.order.Store(0) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			holder, sleeper := openUnwatched(t, dir), openUnwatched(t, dir)
			order := &holder.control.order
			holder.control.lock()
			sleeper.work.Go(func() { sleeper.control.lock() })
			// Each wake-up lengthens the next sleep. Without a limit, it would last for hours.
			for range 25 {
				order.And(^uint32(othersWait))
				futexWake(order, 1)
				kit.WaitFor(t, "a sleeper", func() bool { return order.Load()&othersWait != 0 })
			}
			fail(holder)
			kit.WaitFor(t, "the order lock", func() bool { return order.Load()&^othersWait == sleeper.control.me.ticket() })
		})
	}
}

func TestErrorNamesTheBlockingProcess(t *testing.T) {
	dir := t.TempDir()
	paused, b := openUnwatched(t, dir), mustOpen(t, dir)
	client, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	paused.control.slots[paused.control.slot].namespace.Add(1) // or it would count as dead
	paused.control.slots[paused.control.slot].process.Store(4711)
	paused.control.lock()
	kit.WaitFor(t, "an error that names the process", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), blockedAfter)
		defer cancel()
		_, err := client.Mutex("x").Acquire(ctx)
		return strings.Contains(err.Error(), "process 4711 of the PID namespace")
	})
	paused.control.unlock()
	assert.NoError(t, b.Diagnose())
}
