package remote

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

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
