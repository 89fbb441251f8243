//go:build linux || darwin

package local

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/leased"
)

func openLeased(t *testing.T, dir string) *Backend {
	t.Helper()
	b, err := Open(leased.Sessions(t.Context()), dir)
	require.NoError(t, err)
	t.Cleanup(func() { _ = b.Close() })
	return b
}

func attach(t *testing.T, b *Backend, id api.SessionID) <-chan api.Outcome {
	t.Helper()
	events, err := b.Attach(t.Context(), backend.Attachment{Session: id, Renewal: 1})
	require.NoError(t, err)
	return events
}

func nextEvent(t *testing.T, events <-chan api.Outcome) api.Outcome {
	t.Helper()
	select {
	case o := <-events:
		return o
	case <-soon(t).Done():
		t.Fatal("no event")
		return api.Outcome{}
	}
}

// The successor learns of the session from a snapshot, and has the same slot.
//
//fault:leased-session-ends-with-process
func TestLeasedSessionOutlivesItsProcess(t *testing.T) {
	dir := t.TempDir()
	bridge, rival := openLeased(t, dir), mustOpen(t, dir)
	holder := newSession(t, bridge, 1)
	held := ask(t, bridge, api.Command{Op: api.OpAcquire, Session: holder, Seq: 1, Specs: onlyX})
	require.NoError(t, bridge.Close())
	require.Equal(t, api.StatusBusy, take(t, rival, "x", 2).Status)

	rival.control.lock()
	rival.mu.Lock()
	err := rival.replica.replaceLog()
	rival.mu.Unlock()
	rival.control.unlock()
	require.NoError(t, err)
	require.NoError(t, rival.Close())
	successor := mustOpen(t, dir)
	require.Equal(t, api.StatusBusy, take(t, successor, "x", 3).Status)

	ask(t, openLeased(t, dir), api.Command{Op: api.OpRelease, Session: holder, Seq: 2, Grant: held.Grant})
	assert.Equal(t, api.StatusOK, take(t, successor, "x", 4).Status)
}

func TestLeasedSessionExpiresForAWaiter(t *testing.T) {
	dir := t.TempDir()
	bridge, rival := openLeased(t, dir), mustOpen(t, dir)
	waiter := newSession(t, rival, 1)
	events := attach(t, rival, waiter)
	var held api.Result
	for nonce := uint64(2); held.Status != api.StatusOK; nonce++ { // a slow host can take a TTL
		opened := ask(t, bridge, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: nonce}, TTL: api.TTLMin})
		held = ask(t, bridge, api.Command{Op: api.OpAcquire, Session: opened.Session, Seq: 1, Specs: onlyX})
	}
	require.NoError(t, bridge.Close())
	next := ask(t, rival, api.Command{Op: api.OpAcquire, Session: waiter, Seq: 1, Specs: onlyX, Wait: api.Hour})
	if next.Status == api.StatusQueued {
		next = nextEvent(t, events).Result
	}
	assert.Equal(t, api.StatusOK, next.Status)
	assert.GreaterOrEqual(t, next.At.Sub(held.At), api.TTLMin)
}

func TestLeasedSessionEndsWithAReboot(t *testing.T) {
	dir := t.TempDir()
	bridge := openLeased(t, dir)
	take(t, bridge, "x", 1)
	bridge.control.boot[0]++
	require.NoError(t, bridge.Close())
	assert.Equal(t, api.StatusOK, take(t, mustOpen(t, dir), "x", 2).Status)
}

//fault:leased-session-stays-behind
func TestLeasedSessionFollowsItsClient(t *testing.T) {
	dir := t.TempDir()
	first, second, other := openLeased(t, dir), openLeased(t, dir), mustOpen(t, dir)
	holder, waiter := newSession(t, other, 1), newSession(t, first, 2)
	ask(t, other, api.Command{Op: api.OpAcquire, Session: holder, Seq: 1, Specs: onlyX})
	waitOften(t, first, waiter, onlyX[0], 1)
	require.NoError(t, first.Close())
	events := attach(t, second, waiter)
	ask(t, other, api.Command{Op: api.OpRead})
	other.mu.Lock()
	owner := other.replica.owners[waiter]
	other.mu.Unlock()
	require.Equal(t, second.control.me, owner)
	ask(t, other, api.Command{Op: api.OpClose, Session: holder, Seq: 2})
	assert.Equal(t, api.OutcomeGranted, nextEvent(t, events).Kind)
}

// The lock would be idle for the waiter's TTL, which is an hour.
func TestLeasedSessionWithoutAProcessIsSkipped(t *testing.T) {
	for name, leave := range map[string]func(bridge *Backend){
		"close": func(bridge *Backend) { _ = bridge.Close() },
		"death": func(bridge *Backend) { bridge.control.unlockSlot() },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			bridge, other := unwatch(openLeased(t, dir)), openUnwatched(t, dir)
			holder, gone := newSession(t, other, 1), newSession(t, bridge, 2)
			ask(t, other, api.Command{Op: api.OpAcquire, Session: holder, Seq: 1, Specs: onlyX})
			attach(t, bridge, gone)
			waitOften(t, bridge, gone, onlyX[0], 1)
			leave(bridge)
			if name == "death" {
				ask(t, other, api.Command{Op: api.OpRead})
			}
			ask(t, other, api.Command{Op: api.OpClose, Session: holder, Seq: 2})
			v, err := other.Inspect(t.Context(), backend.Query{Name: "x"})
			require.NoError(t, err)
			assert.Empty(t, v.Locks[0].Holders)
		})
	}
}
