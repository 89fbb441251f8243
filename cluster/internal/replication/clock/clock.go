// Package clock converts a leader's elapsed time into machine time. It is the leader's half of the
// lease argument: docs/internals/leases.md defines the rules T1 to T8 that are cited here.
//
// Machine time never runs faster than the host's clock. Every error slows it down, so sessions and
// locks last longer, never shorter. It excludes:
//
//   - the time between the previous leader's last Reading and the takeover (T1);
//   - any time after the entry in flight is older than the heartbeat timeout. The disk or the
//     quorum has stalled, and renewals are queued behind the entry (T4);
//   - anything beyond countedMax between two advances. The process was paused or starved, and
//     renewals that would have kept sessions alive may still be in its socket buffers (T5);
//   - any time for which the leader is suspended, and so accepts no renewals.
package clock

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// Interval is the longest time between two advances of a clock.
	Interval = 50 * time.Millisecond
	// countedMax caps the time counted between two advances. It is twice Interval, so that a late
	// tick loses nothing and a paused process adds little.
	countedMax = 100 * time.Millisecond
)

// A Clock counts machine time for one takeover. It is a plain value, and never reads a clock
// itself: each now is the host's elapsed time since any fixed moment.
type Clock struct {
	// Suspended stops the clock.
	Suspended bool

	term             api.Term
	reading          Reading       // as of the last advance
	last             time.Duration // when that was
	heartbeatTimeout time.Duration
	proposedAt       time.Duration // when the oldest entry in flight was proposed
	inFlight         bool          // an entry is in flight
	uncounted        time.Duration
}

// A Reading is a machine time read from a leader's clock. Entries carry the time too, but in an
// idle cluster the last entry may be hours old. If the next leader knew only that time, a lock that
// was about to expire would last for hours more.
type Reading struct {
	// Index names the takeover whose clock was read, by the last of its entries that the leader had
	// applied (T7). A term would not do, because it can have several takeovers.
	Index api.Index
	Time  api.Instant
}

// A Takeover is the applied entry with which a leader begins.
type Takeover struct {
	Index api.Index
	Term  api.Term
	Time  api.Instant // of the log
	// LastStamped is fsm.State.LastStamped.
	LastStamped api.Index
}

// Start returns the clock of a takeover. now must be read after it was applied (T1). heard is the
// latest Reading that the node has from any leader, or zero.
func Start(t Takeover, heard Reading, now, heartbeatTimeout time.Duration) Clock {
	c := Clock{term: t.Term, reading: Reading{t.Index, t.Time}, last: now, heartbeatTimeout: heartbeatTimeout}
	// A later entry can be from a clock that had started from an earlier time. The sessions that it
	// renewed would expire too early (T6).
	//fault:stale-reading-continued true
	if heard.Index >= t.LastStamped {
		c.reading.Time = max(t.Time, heard.Time)
	}
	return c
}

// Term returns the takeover's term, with which every entry is stamped (T3).
func (c *Clock) Term() api.Term { return c.term }

// Reading returns the machine time as of the last advance.
func (c *Clock) Reading() Reading { return c.reading }

// Uncounted returns the time that the clock has excluded.
func (c *Clock) Uncounted() time.Duration { return c.uncounted }

// Stalled reports whether an entry has been in flight for longer than the heartbeat timeout.
func (c *Clock) Stalled(now time.Duration) bool {
	return c.inFlight && now-c.proposedAt > c.heartbeatTimeout
}

// Advance counts the time since the last advance and returns the machine time. It has no effect if
// now precedes the last advance.
func (c *Clock) Advance(now time.Duration) api.Instant {
	now = max(now, c.last)
	passed := now - c.last
	counted := passed
	//fault:stall-counts-as-time false
	if c.inFlight {
		counted = min(counted, max(0, c.proposedAt+c.heartbeatTimeout-c.last))
	}
	if c.Suspended {
		counted = 0
	}
	//fault:pause-counts-as-time skip
	counted = min(counted, countedMax)
	//fault:fast-clock twice
	c.reading.Time = c.reading.Time.Add(api.Duration(counted))
	c.uncounted += passed - counted
	c.last = now
	return c.reading.Time
}

// Stamp advances the clock and returns the timestamp for an entry proposed now. The entry must not
// grow afterwards (T2): a renewal sent after the timestamp was read would get less than its TTL. An
// entry that is retried after Raft refused it still counts as proposed at the first attempt.
func (c *Clock) Stamp(now time.Duration) api.Instant {
	//fault:stamp-precedes-command skip
	c.Advance(now)
	c.InFlight(now)
	return c.reading.Time
}

// InFlight records that an entry has been in flight since proposedAt, unless an older one is.
func (c *Clock) InFlight(proposedAt time.Duration) {
	if !c.inFlight {
		c.proposedAt, c.inFlight = proposedAt, true
	}
}

// Done advances the clock and records that the oldest entry in flight was applied, with this index
// and term in the log. Both are 0 if it failed.
func (c *Clock) Done(index api.Index, term api.Term, now time.Duration) {
	c.Advance(now)
	c.inFlight = false
	// In a later term, the entry has renewed sessions at a time that is not this clock's (T7).
	//fault:reading-names-late-entry true
	if term == c.term {
		c.reading.Index = max(c.reading.Index, index)
	}
}
