//go:build linux || darwin

package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
)

// outlastTTL makes every grant that b has not collected overdue.
func (b *Backend) outlastTTL() { b.control.slots[b.control.slot].ttl.Store(0) }

// grantToPaused returns a process that was granted x while it did not run, and its events.
func grantToPaused(t *testing.T) (paused, other *Backend, events <-chan api.Outcome) {
	dir := t.TempDir()
	paused, other = openUnwatched(t, dir), openUnwatched(t, dir)
	holder, waiter := newSession(t, other, 1), newSession(t, paused, 2)
	ask(t, other, api.Command{Op: api.OpAcquire, Session: holder, Seq: 1, Specs: onlyX})
	events = attach(t, paused, waiter)
	waitOften(t, paused, waiter, onlyX[0], 1)
	ask(t, other, api.Command{Op: api.OpClose, Session: holder, Seq: 2})
	return paused, other, events
}

// The process has read its grant in a log file, without the order lock, when it is paused.
//
//fault:grant-delivered-uncollected
//fault:reclaimed-grant-delivered
func TestReclaimedGrantIsNotDelivered(t *testing.T) {
	paused, other, events := grantToPaused(t)
	require.NoError(t, other.control.flush(other.replica.log))
	paused.follow()
	require.Equal(t, api.StatusBusy, take(t, other, "x", 3).Status, "within the TTL")
	paused.outlastTTL()
	require.Equal(t, api.StatusOK, take(t, other, "x", 4).Status)
	paused.peek()
	assert.Equal(t, api.StatusAbandoned, nextEvent(t, events).Result.Status)
}

// The log file has the last record, so nothing else makes the process take the order lock.
//
//fault:collected-grant-reclaimed
func TestCollectedGrantIsNotReclaimed(t *testing.T) {
	paused, other, events := grantToPaused(t)
	require.NoError(t, other.control.flush(other.replica.log))
	paused.follow()
	paused.peek()
	require.Equal(t, api.StatusOK, nextEvent(t, events).Result.Status)
	paused.outlastTTL()
	assert.Equal(t, api.StatusBusy, take(t, other, "x", 3).Status)
}

//fault:own-grant-reclaimed
func TestGrantOfAnOwnEntryIsNotReclaimed(t *testing.T) {
	dir := t.TempDir()
	paused, other := openUnwatched(t, dir), openUnwatched(t, dir)
	holder := newSession(t, paused, 1)
	ask(t, paused, api.Command{Op: api.OpAcquire, Session: holder, Seq: 1, Specs: onlyX})
	waitOften(t, paused, newSession(t, paused, 2), onlyX[0], 1)
	ask(t, paused, api.Command{Op: api.OpClose, Session: holder, Seq: 2})
	paused.outlastTTL()
	assert.Equal(t, api.StatusBusy, take(t, other, "x", 3).Status)
}

// The next waiter reclaims the grant. The paused client keeps its other lock.
func TestPausedWaiterQueuesAgain(t *testing.T) {
	dir, ctx := t.TempDir(), soon(t)
	paused, other := openUnwatched(t, dir), mustOpen(t, dir)
	client, err := lockapi.New(paused, lockapi.Options{TTL: time.Minute})
	require.NoError(t, err)
	defer client.Close(t.Context())
	rival, err := lockapi.New(other, lockapi.Options{})
	require.NoError(t, err)
	defer rival.Close(t.Context())
	kept, err := client.Mutex("kept").Acquire(ctx)
	require.NoError(t, err)
	require.EqualValues(t, time.Minute, paused.control.slots[paused.control.slot].ttl.Load())
	first, err := rival.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	granted := make(chan *lockapi.Grant, 1)
	go func() {
		g, err := client.Mutex("x").Acquire(ctx)
		assert.NoError(t, err)
		granted <- g
	}()
	waits := func() bool {
		v, err := other.Inspect(ctx, backend.Query{Name: "x"})
		return err == nil && len(v.Locks[0].Waiters) == 1
	}
	kit.WaitFor(t, "the waiter", waits)
	paused.outlastTTL()
	require.NoError(t, first.Release(ctx))
	second, err := rival.Mutex("x").Acquire(ctx)
	require.NoError(t, err)

	paused.work.Go(paused.watch)
	kit.WaitFor(t, "the waiter to queue again", waits)
	require.Empty(t, granted)
	require.NoError(t, second.Release(ctx))
	assert.NotNil(t, <-granted)
	assert.True(t, kept.Valid())
	assert.Equal(t, api.StatusBusy, take(t, other, "kept", 1).Status)
}
