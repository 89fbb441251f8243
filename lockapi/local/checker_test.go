//go:build linux || darwin

package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// openWaiters returns a holder and n processes that wait for it, of which the first is the checker.
// Its check stays recent, however slowly the test runs.
func openWaiters(t *testing.T, n int) (holder *Backend, waiters []*Backend) {
	dir := t.TempDir()
	holder = openUnwatched(t, dir)
	take(t, holder, "x", 1)
	for i := range n {
		b := openUnwatched(t, dir)
		waitOften(t, b, newSession(t, b, uint64(i+2)), onlyX[0], 1)
		waiters = append(waiters, b)
	}
	waiters[0].poll()
	holder.control.deaths.Store(uint64(holder.control.machineTime().Add(api.Hour)))
	return holder, waiters
}

func TestWaitersStandByUntilTheCheckerFails(t *testing.T) {
	holder, waiters := openWaiters(t, 4)
	checker, other := waiters[0], waiters[1]
	require.NoError(t, holder.Close())
	pause, dead := other.poll()
	assert.Greater(t, pause, 3*deathCheck)
	assert.Empty(t, dead)
	pause, _ = checker.poll()
	assert.Equal(t, deathCheck, pause)

	other.control.deaths.Store(0) // the checker is paused
	_, dead = other.poll()
	assert.Len(t, dead, 1)
	assert.EqualValues(t, other.control.me, other.control.checker.Load())

	other.control.deaths.Store(0)
	pause, _ = checker.poll()
	assert.Greater(t, pause, 3*deathCheck, "a replaced checker must stand by")
}

func TestCheckerAppointsALiveSuccessor(t *testing.T) {
	holder, waiters := openWaiters(t, 4)
	appoints := func(next *Backend, leave func()) {
		t.Helper()
		assert.EqualValues(t, 1, next.wakes(leave))
		pause, _ := next.poll()
		assert.Equal(t, deathCheck, pause)
	}
	require.NoError(t, holder.Close())
	appoints(waiters[2], func() {
		ask(t, waiters[0], api.Command{Op: api.OpRead}) // finds the holder dead, and is granted
		require.NoError(t, waiters[3].Close())
		waiters[0].poll()
		waiters[0].poll()
	})
	appoints(waiters[1], func() { assert.NoError(t, waiters[2].Close()) })
}

func TestStandbyChecksWhatTheCheckerCannotSee(t *testing.T) {
	holder, waiters := openWaiters(t, 2)
	checker := waiters[0].control
	checker.slots[checker.slot].namespace.Add(1)
	require.NoError(t, holder.Close())
	_, dead := waiters[1].poll()
	assert.Len(t, dead, 1)
}

func TestStandbyKeepsDeadlines(t *testing.T) {
	_, waiters := openWaiters(t, 4)
	b := waiters[1]
	ask(t, b, api.Command{Op: api.OpAcquire, Session: newSession(t, b, 9), Seq: 1, Specs: onlyX, Wait: api.Millisecond})
	pause, _ := b.poll()
	assert.LessOrEqual(t, pause, time.Millisecond)
}

// A process that is paused with the order lock blocks all others, so a check must not need it.
func TestChecksWithoutTheOrderLock(t *testing.T) {
	_, waiters := openWaiters(t, 1)
	b := waiters[0]
	b.control.closing.Store(true) // lock now fails
	b.control.deaths.Store(0)
	assert.Equal(t, deathCheck, b.peek())
	assert.NotZero(t, b.control.deaths.Load())
}

// The holder of the order lock may be about to append: see wakeLosers.
func TestPeekWaitsForAnAppend(t *testing.T) {
	holder, waiters := openWaiters(t, 1)
	b := waiters[0]
	b.control.closing.Store(true) // lock now fails
	holder.control.lock()
	defer holder.control.unlock()
	assert.Zero(t, b.peek())
}

func TestPollFindsTheDeathThatPeekFound(t *testing.T) {
	holder, waiters := openWaiters(t, 1)
	b := waiters[0]
	require.NoError(t, holder.Close())
	b.control.deaths.Store(0)
	assert.Zero(t, b.peek())
	_, dead := b.poll()
	assert.Len(t, dead, 1)
}
