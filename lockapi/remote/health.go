package remote

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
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

// A command that is retried within urgentWithin cannot wait for the link to be declared silent,
// which takes just as long. lockapi.Client hedges after a sixth of the TTL, so this applies to TTLs
// under six seconds.
const urgentWithin = silentChecks * checkInterval

// A command is stuck if commands sent overtakenBy later get responses. Small differences are
// normal: the leader delays renewals by up to half of this to batch them.
const overtakenBy = 500 * time.Millisecond

// progress distinguishes stuck commands from queued ones. If a client sends fifty thousand commands
// in a burst, they complete in turn, and callers retry the slow ones. Replacing the link would only
// send them all to the next node, where they would take just as long.
type progress struct {
	respondedUpTo  time.Duration    // when the latest command that got a response was sent
	overdue        []overdueCommand // pending commands that a caller has retried
	checkScheduled bool             // checkOverdue will run
}

// An overdueCommand is a pending command that a caller has retried.
type overdueCommand struct {
	key    api.Key
	urgent bool // retried within urgentWithin
}

var processStart = time.Now()

// clock returns the time since the process started. It costs half as much as time.Now, which also
// reads the wall clock.
func clock() time.Duration { return time.Since(processStart) }

// A linkTime is a point in the life of a link.
type linkTime struct {
	at       time.Duration // by clock
	received uint64        // link.received at that time
}

func (l *link) now() linkTime { return linkTime{clock(), l.received.Load()} }

// noteResponse records that a got a response on l.
func (l *link) noteResponse(a *call) {
	l.markResponded()
	if a.State.sentOn == l {
		l.progress.respondedUpTo = max(l.progress.respondedUpTo, a.State.sentAt.at)
	}
}

// isStuck reports whether a, which was sent on l, is stuck rather than queued: later commands have
// got responses, or it is urgent and nothing has been received since it was sent.
func (b *Backend) isStuck(l *link, a *call, urgent bool) bool {
	now := l.now()
	return l.progress.respondedUpTo-a.State.sentAt.at > overtakenBy+extraSilence(len(b.sessions)) ||
		urgent && now.received == a.State.sentAt.received && now.at-a.State.sentAt.at >= stuckAfter
}

// noteRetry records that a caller has retried a, which was sent on the current link.
func (b *Backend) noteRetry(a *call) {
	l, urgent := b.link, clock()-a.State.started < urgentWithin
	b.addOverdue(l, overdueCommand{a.Key, urgent})
	if b.isStuck(l, a, urgent) {
		l.markStuck()
	}
}

// addOverdue has checkOverdue watch a command that was sent on l.
func (b *Backend) addOverdue(l *link, d overdueCommand) {
	l.progress.overdue = append(l.progress.overdue, d)
	b.checkOverdueLater(l)
}

// checkOverdueLater runs checkOverdue after stuckAfter.
func (b *Backend) checkOverdueLater(l *link) {
	if l.progress.checkScheduled {
		return
	}
	l.progress.checkScheduled = true
	time.AfterFunc(stuckAfter, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		l.progress.checkScheduled = false
		b.checkOverdue(l)
	})
}

// checkOverdue drops completed commands from overdue, and marks the link if any of the rest is
// stuck.
func (b *Backend) checkOverdue(l *link) {
	still := l.progress.overdue[:0]
	for _, d := range l.progress.overdue {
		a := b.pending.Get(d.key)
		if a == nil || a.State.sentOn != l {
			continue
		}
		still = append(still, d)
		if b.isStuck(l, a, d.urgent) {
			l.markStuck()
		}
	}
	l.progress.overdue = still
	if len(still) > 0 && !l.isFaulty() && l == b.link {
		b.checkOverdueLater(l)
	}
}

// A checkpoint is a link's progress at one time.
type checkpoint struct {
	at            time.Duration // by clock
	respondedUpTo time.Duration
}

func (b *Backend) checkpoint(l *link) checkpoint {
	b.mu.Lock()
	defer b.mu.Unlock()
	return checkpoint{clock(), l.progress.respondedUpTo}
}

// hasCaughtUp reports whether l has responded to the commands that were pending at a checkpoint,
// and so was only slow. A new link would be no faster, and would hold back every renewal until its
// session was attached.
func (b *Backend) hasCaughtUp(l *link, since checkpoint) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if l.progress.respondedUpTo == since.respondedUpTo {
		return false
	}
	for a := range b.pending.All() {
		if a.State.started <= since.at {
			return false
		}
	}
	return true
}

// clearStuck undoes markStuck.
func (b *Backend) clearStuck(l *link) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l.stuck.Store(false)
	b.checkOverdueLater(l) // it stops while the link is faulty
}

// slowness remembers that the cluster has recently been slow rather than dead: a node responded
// after the client had begun to look for another, or a handshake was queued. The client then waits
// longer and sends fewer heartbeats. Otherwise the clients of an overloaded cluster would take each
// delay for a failure, and their dials would cause the next.
type slowness struct {
	events int // at most slowEventsMax
	last   time.Time
}

// record notes a slow response or handshake.
func (s *slowness) record() {
	s.events = min(s.recentEvents()+1, slowEventsMax)
	s.last = time.Now()
}

func (s *slowness) recentEvents() int {
	if time.Since(s.last) >= slowMemory {
		return 0
	}
	return s.events
}

// lasts reports whether the cluster has been slow repeatedly.
func (s *slowness) lasts() bool { return s.recentEvents() == slowEventsMax }

// slowBackoff returns the backoff exponent of the waits for a silent or leaderless node.
func (c *connector) slowBackoff() int {
	n := c.slowness.recentEvents()
	for n > 0 && silentChecks*checkInterval<<n > c.b.leaseLimit() {
		n--
	}
	return n
}

// leaseLimit returns how long the client can wait for a failed node, and still renew in time.
func (b *Backend) leaseLimit() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.shortestTTL * 2 / 5
}
