package session

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

const (
	// marginShare and marginMin are by how much earlier a client stops believing: time
	// to check the clock and then do one action.
	marginShare = 10
	marginMin   = 200 * time.Millisecond
	// driftShare: the client's clock may be slower than the machine's by one part in
	// driftShare. NTP slews by at most one part in 2,000.
	driftShare = 1024
)

func marginOf(ttl time.Duration) time.Duration { return max(ttl/marginShare, marginMin) }

// A belief is what a client can know about machine time, without a clock in common with
// the machine.
//
// Take a command that was first sent at local time t and, by its answer, applied at machine
// time A. It was not applied before t, and machine time never runs faster than real time.
// So what is due at machine time U does not happen before local time t + (U - A). Every
// acknowledged command gives such a bound, and the latest bound is used.
//
// "First sent" matters: a renewal is sent at 0 s and applied, its answer is slow, it is sent
// again at 8 s, and the first answer comes at 8.05 s. If it counted from 8 s, the client
// would believe in its locks for 8 s after the session has expired.
//
// Old pairs of t and A become wrong: if the machine's clock is faster than the client's by
// one part in 20,000, the oldest pair gives the latest bound, and is wrong by nine seconds
// after two days. So every span of machine time counts for a little less, and newer pairs
// win in time.
type belief struct {
	margin time.Duration
	known  bool
	offset time.Duration // the greatest t - slow(A)
	ends   fsm.Instant   // the session's deadline, as far as it was acknowledged
	past   []pair        // of the last fsm.GuardHoldMax, or more; in the order of at
}

// A pair is an acknowledged command that gives a bound for what was counted from a later machine
// time, but not for what was counted from an earlier one.
type pair struct {
	at     fsm.Instant
	offset time.Duration
}

const (
	pairStep = 2 * fsm.Second // between two pairs that are remembered
	pairsMax = int(fsm.GuardHoldMax/pairStep) + 2
)

// slow is the least that the client's clock may show for a span of machine time.
func slow(i fsm.Instant) time.Duration { return time.Duration(i - i/driftShare) }

// credit uses an acknowledged command: first sent at sent, applied at at.
func (b *belief) credit(sent time.Duration, at fsm.Instant) {
	if offset := sent - slow(at); !b.known || offset > b.offset {
		b.known, b.offset = true, offset
	}
	if n := len(b.past); n == 0 || at >= b.past[n-1].at.Add(pairStep) {
		if n == pairsMax {
			b.past = slices.Delete(b.past, 0, 1)
		}
		b.past = append(b.past, pair{at, sent - slow(at)})
	}
}

// untilOf is the local time until which something is valid that lasts until - since after the machine
// time since, by real time; false if that cannot be known.
//
// until alone does not do: machine time stands still while there is no leader, and later commands show
// that it did. So only commands that were applied before since count. One at the same machine time may
// have been sent long after.
func (b *belief) untilOf(since, until fsm.Instant) (local time.Duration, known bool) {
	margin := marginOf(time.Duration(until - since))
	for _, p := range b.past {
		if end := p.offset + slow(until) - margin; p.at < since && (!known || end > local) {
			local, known = end, true
		}
	}
	return local, known
}

// renewed records that the machine renewed the session for its whole TTL at the time at.
func (b *belief) renewed(at fsm.Instant, ttl time.Duration) {
	b.ends = max(b.ends, at.Add(fsm.Duration(ttl)))
}

// until is the local time from which on machine time may have reached u, less the margin.
func (b *belief) until(u fsm.Instant) time.Duration {
	return b.offset + slow(u) - b.margin
}

// sessionUntil is the local time until which the client believes in the session.
func (b *belief) sessionUntil() time.Duration { return b.until(b.ends) }
