package leader

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
)

const (
	// clockInterval is the longest time between two advances of the clock.
	clockInterval = 50 * time.Millisecond
	// countedMax is how much of the time between two advances counts at most. It is twice
	// clockInterval, so that a late tick loses nothing and a paused process adds little.
	countedMax = 100 * time.Millisecond
)

// A clock turns this node's monotonic clock into machine time for one term. It is a value and
// reads no clock itself. Each term begins with a new clock, at the time where the one before was
// read last: see Reading.
//
// Machine time never runs faster than real time. Every error makes it slower, so that sessions
// and locks are held longer, never shorter. The following is never counted:
//
//   - the time between the last Reading of the leader before and the takeover;
//   - what exceeds countedMax between two advances. The process was paused or starved, and
//     renewals that would have kept sessions alive may still be in its socket buffers (T5);
//   - any time after the proposed entry is older than heartbeatTimeout. The disk or the
//     majority is stalled, and renewals queue up behind the entry (T4).
type clock struct {
	time             fsm.Instant   // machine time at the last advance
	last             time.Duration // monotonic time of the last advance
	heartbeatTimeout time.Duration
	proposedAt       time.Duration // when the entry in flight was proposed
	underWay         bool          // an entry is in flight
	uncounted        time.Duration // time of this term that was not counted
}

// A Reading is the machine time that the clock of a leader has shown. Entries have it too, but in
// a cluster where nothing happens, the last one may be hours old: if its time were all that the next
// leader knows, a lock that was about to end would last for hours more.
//
// It only counts if no other leader has committed anything since but its takeover. That one began at
// an earlier time, and what it has renewed would end too early (T3).
type Reading struct {
	Term fsm.Term // of the leader
	Time fsm.Instant
}

// newClock returns a clock that starts at base. now must be read after the takeover was applied.
func newClock(base fsm.Instant, now, heartbeatTimeout time.Duration) clock {
	return clock{time: base, last: now, heartbeatTimeout: heartbeatTimeout}
}

// advance counts the time since the last advance and returns the machine time. A now that is
// before the last advance changes nothing.
func (c *clock) advance(now time.Duration) fsm.Instant {
	passed := now - c.last
	if passed <= 0 {
		return c.time
	}
	counted := passed
	//fault:outage-counts-as-time false
	if c.underWay {
		counted = min(counted, max(0, c.proposedAt+c.heartbeatTimeout-c.last))
	}
	//fault:outage-counts-as-time skip
	counted = min(counted, countedMax)
	//fault:fast-clock twice
	c.time = c.time.Add(fsm.Duration(counted))
	c.uncounted += passed - counted
	c.last = now
	return c.time
}

// stamp advances the clock and returns the stamp for an entry that is proposed now. Nothing may
// be added to the entry afterwards (T2): a renewal that was sent after the stamp was read would
// get less than its TTL. An entry that is proposed again, because raft refused it, still counts
// as proposed at the first attempt.
func (c *clock) stamp(now time.Duration) fsm.Instant {
	stamp := c.advance(now)
	if !c.underWay {
		c.proposedAt, c.underWay = now, true
	}
	return stamp
}

// entryDone advances the clock and notes that the entry was applied or refused.
func (c *clock) entryDone(now time.Duration) {
	c.advance(now)
	c.underWay = false
}
