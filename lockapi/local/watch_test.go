//go:build linux || darwin

package local

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
)

// An idle holder does not follow the log, because a hundred of them would starve the active
// processes. It still notices that the directory was deleted.
func TestSleepsWhileOthersWork(t *testing.T) {
	dir := t.TempDir()
	idle, working := mustOpen(t, dir), mustOpen(t, dir)
	client, err := lockapi.New(idle, lockapi.Options{})
	require.NoError(t, err)
	held, err := client.Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	for began, asleep := time.Now(), false; !asleep; time.Sleep(time.Millisecond) {
		if time.Since(began) > kit.WaitTimeout {
			t.Fatal("it still follows the log")
		}
		if _, err := working.Do(t.Context(), api.Command{Op: api.OpRead}); err != nil {
			t.Fatal(err)
		}
		idle.mu.Lock()
		asleep = idle.planned == never && idle.replica.log == nil
		idle.mu.Unlock()
	}
	require.NoError(t, os.RemoveAll(dir))
	select {
	case <-held.Done():
	case <-time.After(kit.WaitTimeout):
		t.Error("it holds a lock in a directory that was deleted")
	}
	assert.NoError(t, client.Close(t.Context()))
}

// Another process is paused in the middle of an append. The holder still notices that the directory
// was deleted, although its calls and its watch wait for the order lock.
//
//fault:deletion-unnoticed
//fault:stopped-backend-waits
func TestDeletionWhileAnotherProcessAppends(t *testing.T) {
	dir := t.TempDir()
	holder, paused := mustOpen(t, dir), openUnwatched(t, dir)
	client, err := lockapi.New(holder, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	held, err := client.Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	paused.control.lock()
	defer paused.control.unlock()
	paused.control.wake(holder.control.slot)
	require.NoError(t, os.RemoveAll(dir))
	ctx, cancel := context.WithTimeout(t.Context(), kit.WaitTimeout)
	defer cancel()
	_, err = holder.Do(ctx, api.Command{Op: api.OpRead})
	assert.ErrorIs(t, err, errDeleted)
	select {
	case <-held.Done():
	case <-ctx.Done():
		t.Error("it holds a lock in a directory that was deleted")
	}
}

// A process that has skipped records gets all events, however many there are.
func TestManyMissedEvents(t *testing.T) {
	const waits = fsm.EventsResentMax + 44
	b := mustOpen(t, t.TempDir())
	holder, waiter := newSession(t, b, 1), newSession(t, b, 2)
	ask(t, b, api.Command{Op: api.OpAcquire, Session: holder, Seq: 1, Specs: []api.LockSpec{backend.Exclusive("x")}})
	waitOften(t, b, waiter, backend.Shared("x"), waits)
	ask(t, b, api.Command{Op: api.OpClose, Session: holder, Seq: 2})
	events, err := b.Attach(t.Context(), backend.Attachment{Session: waiter, Renewal: 1})
	require.NoError(t, err)
	b.mu.Lock()
	b.deliverMissed()
	b.collect()
	b.mu.Unlock()
	for last := api.EventID(0); last < waits; {
		select {
		case o := <-events:
			last = max(last, o.Event)
		case <-time.After(kit.WaitTimeout):
			t.Fatalf("only %d of %d events", last, waits)
		}
	}
}

// TestGrantThatWasSkipped: a process is paused while its waiter is granted, and the log with that
// grant is replaced and deleted. The process restores the state from a later log, and its waiter
// gets the event.
func TestGrantThatWasSkipped(t *testing.T) {
	dir := t.TempDir()
	paused, other := mustOpen(t, dir), mustOpen(t, dir)
	holder, waiter := newSession(t, other, 1), newSession(t, paused, 2)
	x := backend.Exclusive("x")
	ask(t, other, api.Command{Op: api.OpAcquire, Session: holder, Seq: 1, Specs: []api.LockSpec{x}})
	waitOften(t, paused, waiter, x, 1)
	attachment := backend.Attachment{Session: waiter, Renewal: 1}
	events, err := paused.Attach(t.Context(), attachment)
	require.NoError(t, err)

	other.control.lock()
	other.mu.Lock()
	paused.mu.Lock()
	r, read := other.replica, api.Command{Op: api.OpRead}
	release, _ := r.state.CloseCommand(holder)
	err = r.advance()
	for _, c := range []api.Command{read, release, read} {
		old := logPath(dir, r.log.start)
		err = errors.Join(err, r.append([]*call{newCall(&c)}), r.applyOwn(), r.replaceLog())
		_ = os.Remove(old) // unless that has happened in the background
	}
	paused.mu.Unlock()
	other.mu.Unlock()
	other.control.unlock()
	require.NoError(t, err)

	ask(t, paused, read)
	select {
	case o := <-events:
		if o.Kind != api.OutcomeGranted {
			t.Errorf("got %+v; want a grant", o)
		}
	case <-time.After(kit.WaitTimeout):
		t.Error("the waiter never learns of its grant")
	}
}
