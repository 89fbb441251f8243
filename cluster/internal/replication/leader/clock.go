package leader

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// ClockInterval is the longest time between two advances of the clock.
	ClockInterval = 50 * time.Millisecond
	// countedMax caps the time counted between two advances. It is twice ClockInterval, so that a
	// late tick loses nothing and a paused process adds little.
	countedMax = 100 * time.Millisecond
)

// A clock converts this node's monotonic time into machine time for one term. It is a plain value
// and never reads a clock itself. Each term's clock starts from the previous one's last Reading.
//
// Machine time never runs faster than real time. Every error slows it down, so sessions and locks
// last longer, never shorter. It excludes:
//
//   - the time between the previous leader's last Reading and the takeover;
//   - anything beyond countedMax between two advances. The process was paused or starved, and
//     renewals that would have kept sessions alive may still be in its socket buffers (T5);
//   - any time after the entry in flight is older than heartbeatTimeout. The disk or the quorum has
//     stalled, and renewals are queued behind the entry (T4);
//   - any time for which the leader is suspended, and so accepts no renewals.
type clock struct {
	time             api.Instant   // machine time at the last advance
	last             time.Duration // monotonic time of the last advance
	heartbeatTimeout time.Duration
	proposedAt       time.Duration // when the entry in flight was proposed
	inFlight         bool          // an entry is in flight
	suspended        bool          // see Options.Suspended
	uncounted        time.Duration // time excluded in this term
}

// A Reading is a machine time read from a leader's clock. Entries carry the time too, but in an
// idle cluster the last entry may be hours old. If the next leader knew only that time, a lock that
// was about to expire would last for hours more.
//
// A Reading is valid only if no other leader has since committed anything but its takeover. Such a
// leader started from an earlier time, so the sessions it renewed would expire too early (T3).
type Reading struct {
	Term api.Term // the leader's term
	Time api.Instant
}

// newClock returns a clock that starts at base. now must be read after the takeover was applied.
func newClock(base api.Instant, now, heartbeatTimeout time.Duration) clock {
	return clock{time: base, last: now, heartbeatTimeout: heartbeatTimeout}
}

// advance counts the time since the last advance and returns the machine time. It has no effect if
// now precedes the last advance.
func (c *clock) advance(now time.Duration) api.Instant {
	now = max(now, c.last)
	passed := now - c.last
	counted := passed
	//fault:outage-counts-as-time false
	if c.inFlight {
		counted = min(counted, max(0, c.proposedAt+c.heartbeatTimeout-c.last))
	}
	if c.suspended {
		counted = 0
	}
	//fault:outage-counts-as-time skip
	counted = min(counted, countedMax)
	//fault:fast-clock twice
	c.time = c.time.Add(api.Duration(counted))
	c.uncounted += passed - counted
	c.last = now
	return c.time
}

// stamp advances the clock and returns the timestamp for an entry proposed now. The entry must not
// grow afterwards (T2): a renewal sent after the timestamp was read would get less than its TTL. An
// entry that is retried after Raft refused it still counts as proposed at the first attempt.
func (c *clock) stamp(now time.Duration) api.Instant {
	stamp := c.advance(now)
	if !c.inFlight {
		c.proposedAt, c.inFlight = now, true
	}
	return stamp
}

// entryDone advances the clock and records that the entry was applied or refused.
func (c *clock) entryDone(now time.Duration) {
	c.advance(now)
	c.inFlight = false
}
