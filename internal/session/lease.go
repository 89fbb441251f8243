package session

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// marginDivisor and marginMin define the safety margin by which the local lease ends early:
	// enough time to check the clock and then take one action.
	marginDivisor = 10
	marginMin     = 200 * time.Millisecond
	// driftDivisor: the local clock may run slower than machine time by one part in driftDivisor.
	// NTP slews by at most one part in 2,000.
	driftDivisor = 1024
)

func marginOf(ttl time.Duration) time.Duration { return max(ttl/marginDivisor, marginMin) }

// A localLease bounds machine time using only the client's own clock.
//
// Suppose that a command was first sent at local time t, and its response says that it was applied
// at machine time A. It was not applied before t, and machine time never runs faster than real
// time. So nothing that is due at machine time U happens before local time t + (U - A). Every
// acknowledged command yields such a bound, and the latest one is used.
//
// "First sent" matters: a renewal is sent at 0 s and applied, but its response is slow. It is
// retried at 8 s, and the first response arrives at 8.05 s. Counting from 8 s, the client would
// consider its locks valid for 8 s after the session has expired.
//
// Old samples drift: if machine time runs faster than the local clock by one part in 20,000, the
// oldest sample yields the latest bound, and is off by nine seconds after two days. So every span
// of machine time is discounted slightly, and newer samples eventually win.
type localLease struct {
	margin time.Duration
	known  bool
	offset time.Duration // the highest t - discount(A)
	ends   api.Instant   // the session's acknowledged deadline
	past   []sample      // covers at least the last api.GuardHoldMax; sorted by at
}

// A sample is an acknowledged command. It bounds durations that start at a later machine time, but
// not those that started earlier.
type sample struct {
	at     api.Instant
	offset time.Duration
}

const (
	sampleInterval = 2 * api.Second // interval between retained samples
	samplesMax     = int(api.GuardHoldMax/sampleInterval) + 2
)

// discount returns the least time that the local clock can show for a span of machine time.
func discount(i api.Instant) time.Duration { return time.Duration(i - i/driftDivisor) }

// credit records an acknowledged command that was first sent at sent and applied at at.
func (b *localLease) credit(sent time.Duration, at api.Instant) {
	//mutant:equivalent >= it would store the same offset
	if offset := sent - discount(at); !b.known || offset > b.offset {
		b.known, b.offset = true, offset
	}
	if n := len(b.past); n == 0 || at >= b.past[n-1].at.Add(sampleInterval) {
		if n == samplesMax {
			b.past = slices.Delete(b.past, 0, 1)
		}
		b.past = append(b.past, sample{at, sent - discount(at)})
	}
}

// guardedUntil returns the local deadline of something that lasts until - since of real time,
// starting at machine time since. It returns false if that cannot be known.
//
// until alone is not enough: machine time stops while there is no leader, and later commands
// reflect that pause. So only commands applied before since count. One applied at the same machine
// time might have been sent much later.
func (b *localLease) guardedUntil(since, until api.Instant) (local time.Duration, known bool) {
	margin := marginOf(time.Duration(until - since))
	for _, p := range b.past {
		//mutant:equivalent >= it would store the same end
		if end := p.offset + discount(until) - margin; p.at < since && (!known || end > local) {
			local, known = end, true
		}
	}
	return local, known
}

// renewed records that the session was renewed for a full TTL at machine time at.
func (b *localLease) renewed(at api.Instant, ttl time.Duration) {
	b.ends = max(b.ends, at.Add(api.Duration(ttl)))
}

// earliest returns the earliest local time at which machine time can reach u.
func (b *localLease) earliest(u api.Instant) time.Duration { return b.offset + discount(u) }

// until is earliest, less the margin.
func (b *localLease) until(u api.Instant) time.Duration { return b.earliest(u) - b.margin }

// sessionUntil returns the local time at which the lease on the session ends.
func (b *localLease) sessionUntil() time.Duration { return b.until(b.ends) }
