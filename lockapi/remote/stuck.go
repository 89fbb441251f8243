package remote

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
)

// urgentWithin: a command that is repeated so soon cannot wait until the link is found silent,
// which takes as long. lockapi.Client repeats a command after a sixth of the TTL, so the TTL is
// under six seconds.
const urgentWithin = silentChecks * checkInterval

// overtakenBy: a command is stuck if others are answered that were sent this much later. Small
// differences are normal: a leader delays renewals by up to half of this, to batch them.
const overtakenBy = 500 * time.Millisecond

// progress tells stuck commands from those that wait in a queue. If a client sends fifty
// thousand commands at once, they are answered one after the other, and callers repeat some
// that take long. Replacing the link for that would only send all of them to the next node,
// where they take as long.
type progress struct {
	answeredUpTo time.Duration    // the latest time at which an answered command was sent
	overdue      []overdueCommand // unanswered commands that a caller has repeated
	checkPlanned bool             // checkOverdue will run
}

// An overdueCommand is an unanswered command that a caller has repeated.
type overdueCommand struct {
	key    fsm.Key
	urgent bool // repeated within urgentWithin
}

var processStart = time.Now()

// clock is the time since the process started. It costs half as much as time.Now, which also
// reads the time of day.
func clock() time.Duration { return time.Since(processStart) }

// A linkTime is a point in the life of a link.
type linkTime struct {
	at       time.Duration // by clock
	received uint64        // link.received at that time
}

func (l *link) now() linkTime { return linkTime{clock(), l.received.Load()} }

// noteResponse notes that a is answered.
func (l *link) noteResponse(a *call) {
	if !l.answered.Load() { // a load is much cheaper than a store
		l.answered.Store(true)
	}
	if a.State.sentOn == l {
		l.progress.answeredUpTo = max(l.progress.answeredUpTo, a.State.sentAt.at)
	}
}

// isStuck tells whether a, which was sent on l, is stuck, and does not only wait in a queue:
// commands that were sent later are answered, or it is urgent and nothing was received since.
func (b *Backend) isStuck(l *link, a *call, urgent bool) bool {
	now := l.now()
	return l.progress.answeredUpTo-a.State.sentAt.at > overtakenBy+extraSilence(len(b.sessions)) ||
		urgent && now.received == a.State.sentAt.received && now.at-a.State.sentAt.at >= suspectAfter
}

// noteRetry notes that a caller has repeated a, which was sent on the current link.
func (b *Backend) noteRetry(a *call) {
	l, urgent := b.link, clock()-a.State.started < urgentWithin
	l.progress.overdue = append(l.progress.overdue, overdueCommand{a.Key, urgent})
	if b.isStuck(l, a, urgent) {
		l.markSuspect()
	}
	b.checkOverdueLater(l)
}

// checkOverdueLater runs checkOverdue after suspectAfter.
func (b *Backend) checkOverdueLater(l *link) {
	if l.progress.checkPlanned {
		return
	}
	l.progress.checkPlanned = true
	time.AfterFunc(suspectAfter, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		l.progress.checkPlanned = false
		b.checkOverdue(l)
	})
}

// checkOverdue removes answered commands from overdue, and marks the link if one of the others
// is stuck by now.
func (b *Backend) checkOverdue(l *link) {
	still := l.progress.overdue[:0]
	for _, d := range l.progress.overdue {
		a := b.pending.Get(d.key)
		if a == nil || a.State.sentOn != l {
			continue
		}
		if still = append(still, d); b.isStuck(l, a, d.urgent) {
			l.markSuspect()
		}
	}
	if l.progress.overdue = still; len(still) > 0 && !l.suspect.Load() && l == b.link {
		b.checkOverdueLater(l)
	}
}
