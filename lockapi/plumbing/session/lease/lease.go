// Package lease computes how long a client may rely on its grants, by its own clock. It is the
// client's half of the lease argument: docs/internals/leases.md defines the rules L1 to L6 and
// C2 that are cited here.
//
// Its types are plain values that never read a clock. A local time is a time.Duration on the
// client's clock, since any fixed moment. A grant is valid while the local time is before its
// deadline.
package lease

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// marginDivisor: over any span, the client's clock may count one part in marginDivisor less
	// than machine time. chrony slews by up to one part in 12.
	marginDivisor = 10
	// MarginMin is enough time to check the clock and then take one action.
	MarginMin = 200 * time.Millisecond
)

// Margin returns how much earlier than the service a client ends what lasts for span (L3).
func Margin(span time.Duration) time.Duration {
	//fault:no-margin return
	return max(span/marginDivisor, MarginMin)
}

// A sample is an acknowledged command. It was not applied before it was first sent, so what is due
// at machine time u does not happen before the local time sent + (u - at), apart from drift.
type sample struct {
	sent time.Duration
	at   api.Instant
}

// A Lease is the local lease of one session.
type Lease struct {
	ttl, margin time.Duration

	credited bool
	newest   sample // the last one sent

	renewed   time.Duration // when the newest successful renewal was first sent
	lastEvent api.EventID
}

// New returns the lease of a session that lasts for ttl after each command. margin is Margin(ttl),
// unless the service measures that time with the client's own clock.
func New(ttl, margin time.Duration) Lease { return Lease{ttl: ttl, margin: margin} }

// Credit records the response to a command that was first sent at local time sent. It reports
// whether the command has renewed the session, at r.At or later (L5).
//
// "First sent" matters (L1): a renewal is sent at 0 s and applied, but its response is slow. It is
// retried at 8 s, and the first response arrives at 8.05 s. Counting from 8 s, the client would
// consider its locks valid for 8 s after the session has expired.
func (l *Lease) Credit(sent time.Duration, r *api.Result) bool {
	switch r.Status {
	case api.StatusOK, api.StatusQueued, api.StatusBusy, api.StatusNotHeld:
	default:
		//fault:rejection-renews skip
		return false
	}
	s := sample{sent, r.At}
	if !l.Credited() || s.sent > l.newest.sent || s.sent == l.newest.sent && s.at < l.newest.at {
		l.newest = s
	}
	l.credited = true
	return true
}

// Credited reports whether any command has renewed the session. Until then, no deadline is valid.
func (l *Lease) Credited() bool { return l.credited }

// LastSent returns the latest time at which a credited command was first sent.
func (l *Lease) LastSent() time.Duration { return l.newest.sent }

// Deadline returns the local time at which the lease on the session ends.
func (l *Lease) Deadline() time.Duration {
	if !l.Credited() {
		return 0
	}
	return l.newest.sent + l.ttl - l.margin
}

// HoldDeadline returns the deadline of a grant whose max hold ends at machine time until (L4).
// promised is its previous deadline, or 0. A slow command must not move that backward (L6): the
// work is canceled at the deadline, and might have planned by the earlier promise.
func (l *Lease) HoldDeadline(until api.Instant, promised time.Duration) time.Duration {
	//fault:max-hold-ignored l.spanTo(until) -> l.ttl
	span := l.spanTo(until)
	deadline := l.newest.sent + span
	// The clocks drift from the sample on, which can be long before the grant. l.margin is the
	// lesser only if both are the same clock: see New.
	//fault:hold-ignores-drift skip
	deadline -= min(Margin(span), l.margin)
	//fault:deadline-moves-back skip
	deadline = max(deadline, promised)
	return deadline
}

// IsStale reports whether a new grant, whose max hold ends at machine time until, should wait for a
// renewal: most of its margin would be for time that has passed by the local time now. Safety does
// not depend on it. But with a sample from 7 s ago, a hold of 1 s would be valid for only 0.2 s.
func (l *Lease) IsStale(until api.Instant, now time.Duration) bool {
	span := time.Duration(until.Sub(l.newest.at))
	return Margin(span) > MarginMin && now-l.newest.sent > span/2
}

// spanTo returns the machine time from the newest sample to u, but at most the TTL (L2). That
// limits how long a clock error has an effect.
func (l *Lease) spanTo(u api.Instant) time.Duration {
	span := time.Duration(u.Sub(l.newest.at))
	//fault:old-sample-counts skip
	span = min(span, l.ttl)
	return span
}
