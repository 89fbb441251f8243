package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
)

// attach gives session 1 a connection, and disconnect reports its end.
func (c *costs) attach() {
	c.do(api.Command{Op: api.OpAttach, Session: 1, Seq: 1, Secret: api.Secret{1}, Nonce: api.Nonce{Lo: 1}})
}

func (c *costs) disconnect() {
	c.do(api.Command{Op: api.OpDisconnect, Nonce: api.Nonce{Lo: 2}, For: 1, Proof: 1})
}

// crowd has session 1 wait n times for a lock of session 2. It returns the release of that lock.
func (c *costs) crowd(t *testing.T, n int) (release api.Command) {
	c.attach()
	held := c.do(api.Command{Op: api.OpAcquire, Session: 2, Specs: names(1, api.Exclusive)})
	for i := range n {
		r := c.do(api.Command{
			Op: api.OpAcquire, Session: 1, Owner: fmt.Sprint(i), Specs: names(1, api.Exclusive), Wait: api.Forever,
		})
		require.Equal(t, api.StatusQueued, r.Status)
	}
	return api.Command{Op: api.OpRelease, Session: 2, Grant: held.Grant}
}

// finish applies the entries that are due, each within its budget.
func (c *costs) finish(t *testing.T) {
	for at, due := c.s.NextDeadline(); due && at <= c.s.now; at, due = c.s.NextDeadline() {
		c.do()
		require.LessOrEqual(t, c.s.Steps(), StepsMax)
	}
	require.NoError(t, c.s.Check())
}

func (c *costs) lockOfCrowd() api.LockView { return c.s.View().Lock(names(1, api.Exclusive)[0].Name) }

func TestFirstLevelTreatsACrowdAsConnected(t *testing.T) {
	for waits, want := range map[int]bool{disconnectedWaitsMax: true, disconnectedWaitsMax + 1: false} {
		c := newCosts()
		c.s.level = api.LevelFirst
		c.crowd(t, waits)
		c.disconnect()
		assert.Equal(t, want, c.lockOfCrowd().Waiters[0].Disconnected, "with %d waits", waits)
	}
}

// The large size is all that one identity may add to a queue.
//
//fault:crowd-is-not-skipped
func TestDisconnectedCrowdIsSkipped(t *testing.T) {
	c := newCosts()
	release := c.crowd(t, kit.Size(api.NameWaitersMax/2, 7000))
	c.do(api.Command{Op: api.OpAcquire, Session: 3, Specs: names(1, api.Exclusive), Wait: api.Forever})
	c.disconnect()
	c.do(release)
	require.Empty(t, c.lockOfCrowd().Holders, "within the grace period")
	c.s.now = c.s.now.Add(DisconnectGrace)
	c.finish(t)
	holders := c.lockOfCrowd().Holders
	require.Len(t, holders, 1)
	assert.Equal(t, api.SessionID(3), holders[0].Session)
}

// Whenever the session returns, its first waiter is served first, and none stays out of line.
func TestCrowdReturnsInTheMiddleOfAnUpdate(t *testing.T) {
	const waits = 9
	for entries := range waits + 1 {
		c := newCosts()
		release := c.crowd(t, waits)
		c.s.budget.waits, c.s.budget.backlog = 1, 1
		c.disconnect()
		c.do(release)
		c.s.now = c.s.now.Add(DisconnectGrace)
		for range entries {
			c.do()
			require.Equal(t, c.s.lines.Len(), restored(t, c.s).lines.Len())
		}
		c.attach()
		require.NoError(t, c.s.Check(), "after %d entries", entries)
		c.finish(t)
		require.Len(t, c.lockOfCrowd().Holders, 1, "after %d entries", entries)
		assert.Equal(t, "0", c.lockOfCrowd().Holders[0].Owner, "after %d entries", entries)
		assert.Equal(t, waits-1, c.s.lines.Len(), "after %d entries", entries)
	}
}

// Session 1 starts its update over in every entry. Session 3's must still end.
func TestFlappingCrowdStarvesNoOther(t *testing.T) {
	const waits = 5
	c := newCosts()
	c.crowd(t, waits)
	c.do(api.Command{Op: api.OpAttach, Session: 3, Seq: 1, Secret: api.Secret{1}, Nonce: api.Nonce{Lo: 3}})
	for range waits {
		c.do(api.Command{Op: api.OpAcquire, Session: 3, Specs: names(1, api.Exclusive), Wait: api.Forever})
	}
	c.s.budget.waits, c.s.budget.backlog = 1, 1
	c.do(api.Command{Op: api.OpDisconnect, Nonce: api.Nonce{Lo: 4}, For: 3, Proof: 3})
	c.s.now = c.s.now.Add(DisconnectGrace)
	for range waits {
		c.disconnect()
		c.attach()
	}
	assert.True(t, c.lockOfCrowd().Waiters[waits].Skipped)
}

func TestFirstLevelHasNoPresenceUpdates(t *testing.T) {
	c := newCosts()
	c.s.level = api.LevelFirst
	c.s.presenceUpdates.ReplaceOrInsert(&presenceUpdate{session: 1})
	assert.ErrorContains(t, c.s.Check(), "I5")
}
