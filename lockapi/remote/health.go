package remote

import (
	"time"

	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// linkHealth is the state of a link's periodic checks.
//
// A session that holds or waits for a lock might send nothing until its next renewal, many minutes
// away. If its node hangs with connections open or loses the leader, grants and losses would be
// delayed until then. So when a link with sessions has been quiet for a while, the client sends one
// heartbeat for the whole link.
//
// It does the same while a command is pending, which can take seconds on slow disks. Abandoning the
// link and resending everything through another node would only add writes.
type linkHealth struct {
	received    uint64 // link.received at the last check
	pongs       uint64 // link.pongs at the last check
	silent      int    // consecutive checks with nothing received while a response was due
	idle        int    // consecutive checks with nothing received and no response due
	waited      int    // consecutive checks with only pongs received while a response was due
	took        int    // the value of waited before the last response
	slowBackoff int    // see connector.slowBackoff
	sessions    int    // at the last check
}

// check updates h. It runs every checkInterval.
func (b *Backend) check(l *link, h *linkHealth) {
	waiting, sessions := b.waiting(l)
	h.sessions = sessions
	pongs, received := l.pongs.Load(), l.received.Load()
	responded := received-pongs != h.received-h.pongs
	if responded {
		h.took, h.waited = h.waited, 0
	} else if waiting && !isLeaderless(l.hello.Load()) {
		h.waited++
	}
	pingAfter := silentChecks << h.slowBackoff / 2
	switch {
	case received != h.received:
		h.received = received
		h.pongs = pongs
		h.silent = 0
		h.idle = 0
	case waiting || l.pinging.Load():
		h.silent++
		if h.silent >= pingAfter {
			b.ping(l)
		}
	case sessions > 0:
		h.silent, h.idle = 0, h.idle+1
		if h.idle >= idleChecks<<h.slowBackoff {
			h.idle = 0
			b.ping(l)
		}
	default:
		h.silent, h.idle = 0, 0
	}
	l.silent.Store(h.silent > pingAfter) // a node that only withholds a response has answered the ping by then
}

// unhealthyReason returns why a link with an open stream should be replaced, or "". Its timeouts
// double for each link that has timed out before it.
func (l *link) unhealthyReason(h *linkHealth, timeouts int) string {
	backoff := min(timeouts, timeoutBackoffMax)
	silentMax := silentChecks<<max(backoff, h.slowBackoff) + int(extraSilence(h.sessions)/checkInterval)
	switch {
	case l.outdated.Load() || l.kept.Load():
		return "the client has a new auth token or certificate"
	case h.silent >= silentMax && l.received.Load() == h.received:
		return "the node is silent"
	case isLeaderless(l.hello.Load()) && !l.failed.Load():
		return "" // another node without a leader would only get every command again
	case l.isFaulty() && time.Since(l.established) >= stuckAfter:
		return "a command is stuck"
	case h.waited >= responseChecks<<backoff:
		return "the node does not respond to commands"
	default:
		return ""
	}
}

// extraSilence returns how much longer a link with this many sessions may stay silent. Replacing it
// is expensive, because every session must be reattached.
func extraSilence(sessions int) time.Duration {
	return time.Duration(min(sessions/sessionsPerCheck, extraChecksMax)) * checkInterval
}

// waiting reports whether a command or an attach is pending, and returns the number of sessions.
func (b *Backend) waiting(l *link) (waiting bool, sessions int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pending.Len() > 0 || len(l.attaches) > 0, len(b.sessions)
}

// backoffAfterResponse returns the backoff exponent to keep after a response, so that the next
// response may take twice as long.
func (h *linkHealth) backoffAfterResponse() (n int) {
	for responseChecks<<n < 2*h.took && n < timeoutBackoffMax {
		n++
	}
	return n
}

// ping sends a heartbeat, unless nothing has arrived since the last one.
func (b *Backend) ping(l *link) {
	if l.pinging.Swap(true) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	l.out.Heartbeat(new(lockdv1.ClientFrame))
}
