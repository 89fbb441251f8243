//go:build linux || darwin

package local

import (
	"errors"
	"math"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
)

// The directory outlasts its first reservation, which its idle user has extended.
func TestTokensFollowTheClock(t *testing.T) {
	b := mustOpen(t, t.TempDir())
	take(t, b, "x", 1)
	b.control.synced.Store(0)
	kit.WaitFor(t, "a reservation", func() bool { return b.control.synced.Load() > 0 })
	before := tokenAt(time.Now())
	var token api.Token
	nonce := uint64(1)
	kit.WaitFor(t, "a token by the present clock", func() bool {
		nonce++
		token = take(t, b, time.Now().String(), nonce).Token
		return uint64(token) > before
	})
	assert.Less(t, uint64(token), tokenAt(time.Now().Add(time.Second)))
}

// The clock jumps forward, the power fails before the kernel has written the control file back, and
// the clock is right again after the reboot.
//
//fault:floor-exceeds-reservation
//fault:reboot-forgets-reservation
func TestTokensAfterAPowerFailure(t *testing.T) {
	for _, reserves := range []bool{false, true} {
		dir, tomorrow := t.TempDir(), time.Now().Add(24*time.Hour)
		b := mustOpen(t, dir)
		if reserves {
			require.NoError(t, b.control.reserveTokens(tomorrow))
			require.EqualValues(t, tokenAt(tomorrow), b.control.floorAt(tomorrow))
		}
		last := b.control.floorAt(tomorrow) + api.Token(tokensIn(time.Second)) // with the grants that follow
		b.control.boot[0]++
		require.NoError(t, b.Close())
		assert.Greater(t, take(t, mustOpen(t, dir), "x", 1).Token, last)
	}
}

// The token leads the clock, and its grant is the last thing that its process appends.
//
//fault:token-not-recorded
func TestTokensAfterALostLog(t *testing.T) {
	dir := t.TempDir()
	b := mustOpen(t, dir)
	b.control.token.Store(tokenAt(time.Now().Add(time.Hour))) // the clock has gone back
	b.control.boot[0]++
	require.NoError(t, b.Close())
	b = mustOpen(t, dir)
	last := take(t, b, "x", 1).Token
	require.NoError(t, b.Close())
	removePart(t, dir, "log.*")
	assert.Greater(t, take(t, mustOpen(t, dir), "x", 1).Token, last)
}

// Tokens do not run ahead of the clock with each reset. Otherwise a recreated directory would start
// with lower ones.
//
//fault:tokens-lead-the-clock
func TestTokensAfterDeletion(t *testing.T) {
	for _, reboots := range []bool{false, true} {
		dir := t.TempDir()
		b := mustOpen(t, dir)
		if reboots {
			b.control.boot[0]++
			b.control.reserved.Store(tokenAt(time.Now())) // as after rebootPause
			b.control.synced.Store(math.MaxInt64)         // so that it is not extended
		}
		require.NoError(t, b.Close())
		removePart(t, dir, "log.*")
		b = mustOpen(t, dir)
		last := take(t, b, "x", 1).Token
		require.NoError(t, errors.Join(b.Close(), os.RemoveAll(dir)))
		assert.Greater(t, take(t, mustOpen(t, dir), "x", 1).Token, last)
	}
}

func TestRebootWaitsForItsReservation(t *testing.T) {
	c, now := &control{controlFile: new(controlFile)}, time.Now()
	for _, test := range []struct{ lead, uptime, want time.Duration }{
		{-time.Minute, time.Second, 0},
		{3 * time.Second, time.Second, 3 * time.Second},
		{time.Hour, 15 * time.Second, 5 * time.Second}, // the clock is wrong
		{time.Hour, time.Minute, 0},
	} {
		c.reserved.Store(tokenAt(now.Add(test.lead)))
		assert.Equal(t, test.want, c.rebootPause(now, test.uptime), "%+v", test)
	}
}
