//go:build linux || darwin

package local

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// Tokens follow the wall clock on a cluster's scale (fsm.FloorAt), so they keep rising if the
// directory is deleted, or its users move to another backend. A floor never lowers the counter.
//
// A reset must not depend on the clock, though. Within a boot, the control file has the highest
// token. After a power failure it might not: a day's jump of the counter can be lost, and the clock
// can come back a day late. So tokens are reserved on disk before they are used, and a reset after
// a reboot skips the whole reservation.

const (
	// floorInterval is how often a process's entries carry a floor.
	floorInterval = api.Second
	// reserveAhead is how much of the clock's future a reservation covers. The next is made when
	// reserveLow is left, which a process checks every reserveCheck.
	reserveAhead = 20 * time.Second
	reserveLow   = 6 * time.Second
	reserveCheck = 2 * time.Second
	// reserveUnused is the end of a reservation that no floor enters. It is left for the grants
	// that follow the floor.
	reserveUnused = 2 * time.Second
	// tokensNotedAhead spares most grants a write to shared memory. The clock passes that many in
	// 16 microseconds.
	tokensNotedAhead = 128
)

// tokenAt returns the floor at a time, or 0 if the clock is not plausible.
func tokenAt(now time.Time) uint64 { return uint64(fsm.FloorAt(api.WallTime(now.UnixNano()))) }

// tokensIn returns how much the floor rises in a time.
func tokensIn(d time.Duration) uint64 { return uint64(api.Duration(d) / fsm.FloorInterval) }

// floorAt returns the floor for an entry. It stays within the reservation.
func (c *control) floorAt(now time.Time) api.Token {
	usable := max(c.synced.Load(), tokensIn(reserveUnused)) - tokensIn(reserveUnused)
	//fault:floor-exceeds-reservation usable) -> usable<<9)
	return api.Token(min(tokenAt(now), usable))
}

// nextFloor returns the floor for an entry at a machine time. Most entries have none, and are
// spared reading another clock.
func (r *replica) nextFloor(now api.Instant) api.Token {
	if now < r.floorDue {
		return 0
	}
	r.floorDue = now.Add(floorInterval)
	return r.control.floorAt(time.Now())
}

// noteToken records the highest token for a reset within this boot.
func (c *control) noteToken(last uint64) {
	if last > c.token.Load() {
		raise(&c.token, last+tokensNotedAhead)
	}
}

// reserveTokens extends the reservation if it is running out. It can wait for the disk, so no lock
// may be held.
func (c *control) reserveTokens(now time.Time) error {
	next := max(tokenAt(now), c.token.Load())
	if next+tokensIn(reserveLow) <= c.synced.Load() {
		return nil
	}
	end := next + tokensIn(reserveAhead)
	raise(&c.reserved, end)
	if err := unix.Msync(c.data[:os.Getpagesize()], unix.MS_SYNC); err != nil {
		return fmt.Errorf("cannot sync %s: %w", c.path, err)
	}
	raise(&c.synced, end)
	return nil
}

// keepReserving calls reserveTokens until the backend stops.
func (b *Backend) keepReserving() {
	ticks := time.NewTicker(reserveCheck)
	defer ticks.Stop()
	for {
		select {
		case <-b.stopped:
			return
		case <-ticks.C:
			_ = b.control.reserveTokens(time.Now()) // the floor stays behind until a retry succeeds
		}
	}
}

// tokenAfter returns the token after which a reset starts.
func (c *control) tokenAfter(why loss, now time.Time) uint64 {
	last := c.token.Load()
	//fault:reboot-forgets-reservation false
	//fault:tokens-lead-the-clock true
	if why == lossReboot {
		last = max(last, c.reserved.Load())
	}
	return max(last, tokenAt(now))
}

// rebootPause returns how long a reset after a reboot waits for the clock to pass the reservation.
// Tokens would otherwise lead the clock, and the next directory or backend would start with lower
// ones. A correct clock has passed it once the host has been up for reserveAhead.
func (c *control) rebootPause(now time.Time, uptime time.Duration) time.Duration {
	reserved := c.reserved.Load()
	lead := min(reserved-min(reserved, tokenAt(now)), tokensIn(reserveAhead))
	return max(0, min(time.Duration(lead)*time.Duration(fsm.FloorInterval), reserveAhead-uptime))
}
