//go:build linux || darwin

package local

import (
	"math"
	"runtime"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

const (
	// deathCheck is how often one of the processes that wait for locks looks whether others have died. If each did,
	// the kernel would be asked about every process by every other.
	deathCheck = 20 * time.Millisecond
	// idleAfter: a process that has not used the directory for so long gives back what it can.
	idleAfter = time.Second
	// forever is as long as a process sleeps that nothing concerns.
	forever = time.Duration(math.MaxInt64)
)

// deliver passes on the outcomes of an entry: to callers, to readers here, and to the processes whose
// sessions it concerns. mu is held.
func (b *Backend) deliver(by writer, outcomes []fsm.Outcome) {
	for i := range outcomes {
		o := &outcomes[i]
		switch {
		case o.Kind != fsm.OutcomeResponse:
			b.readers.Deliver(o)
			if home := b.replica.homes[o.Key.Session]; by == b.control.me && home != by {
				b.woken[home.slot()] = struct{}{}
			}
		case b.calls != nil:
			b.calls[o.Pos].result = o.Result
		}
	}
}

// fence ends the readers of a session's earlier incarnations, whose clients then learn that another process
// has resumed it. mu is held.
func (b *Backend) fence(by writer, id fsm.SessionID, i fsm.Incarnation) {
	b.readers.EndBefore(id, i)
	if home := b.replica.homes[id]; by == b.control.me && home != by {
		b.woken[home.slot()] = struct{}{}
	}
}

// deliverMissed repeats the events that readers may have missed with the entries that were skipped, and ends those whose session another process
// has resumed in these.
func (b *Backend) deliverMissed() {
	for _, id := range b.readers.Sessions() {
		b.readers.EndBefore(id, b.replica.state.Incarnation(id))
		events, open := b.replica.state.Undelivered(id, math.MaxInt)
		for i := range events {
			b.readers.Deliver(&events[i])
		}
		if !open {
			b.readers.EndBefore(id, math.MaxUint32) // the next attach says why
		}
	}
}

// wakeLosers wakes the processes that may lose something by these calls, which are not in the log yet. They do not follow it while they hold locks, and
// nobody would wake them if this process died after it has written to the log. They look when they get the order lock, which is held.
func (b *Backend) wakeLosers(batch []*call) {
	for _, a := range batch {
		var losers []fsm.SessionID
		switch a.op {
		case fsm.OpResume:
			losers = append(losers, a.session)
		case fsm.OpForce:
			for _, w := range a.wants {
				losers = append(losers, b.replica.state.Users(w.Name)...)
			}
		}
		for _, id := range losers {
			if home, known := b.replica.homes[id]; known && home != b.control.me {
				b.control.wake(home.slot())
			}
		}
	}
}

// wakeOthers wakes the processes that our entry concerns. If this process dies before, they find out
// by themselves: they wait, and look at the log; or see wakeLosers.
func (b *Backend) wakeOthers() {
	for slot := range b.woken {
		b.control.wake(slot)
	}
	clear(b.woken)
}

// replan has watch look earlier, if one of these calls needs that. mu is held.
func (b *Backend) replan(batch []*call) {
	soon := b.planned == never // it sleeps until it is woken, and must notice when this process is idle again
	for _, a := range batch {
		switch {
		case a.result.Status == fsm.StatusQueued:
			soon = soon || b.planned.Sub(a.result.At) > fsm.Duration(deathCheck)
		case a.maxHold > 0:
			soon = soon || a.result.At.Add(a.maxHold) < b.planned
		}
	}
	if soon {
		b.planned = 0 // once is enough
		b.control.wake(b.control.slot)
	}
}

// initialPIDNamespace is the number of the machine's own namespace of process IDs in every Linux.
const initialPIDNamespace = 0xEFFFFFFC

// never is when a process looks that nothing concerns.
const never = fsm.Instant(math.MaxInt64)

func (c *control) wake(slot uint32) {
	w := &c.slots[slot].signal
	w.Add(1)
	futexWake(w, 1)
}

// watch applies what others append, when it concerns this process, until the backend is closed or stopped.
func (b *Backend) watch() {
	signal := &b.control.slots[b.control.slot].signal
	for b.follow() {
		seen := signal.Load() // first: Close signals after it has ended waits for the order lock
		if !b.control.lock() {
			return
		}
		wait, dead := b.look()
		if wait == 0 {
			if _, err := b.commit(dead); err != nil { // as on a full disk, where each try writes most of a log
				futexWait(signal, seen, idleAfter)
			}
			continue
		}
		b.control.unlock()
		runtime.Gosched() // whoever got an event runs first: it would wait for another thread while this one sleeps
		b.sleep(seen, wait)
	}
}

// sleep sleeps until the signal is no longer the one that was seen, or for a time; it may return earlier.
// If the directory is deleted, a holder learns of it: for that it need not follow the log, which would
// take time from those who work.
func (b *Backend) sleep(seen uint32, wait time.Duration) {
	signal := &b.control.slots[b.control.slot].signal
	const check = time.Duration(deletedCheck)
	for ; wait > check && signal.Load() == seen; wait -= check {
		b.mu.Lock()
		b.checkDeleted()
		idle := !b.holds || b.err != nil
		b.mu.Unlock()
		if idle {
			break
		}
		futexWait(signal, seen, check)
	}
	futexWait(signal, seen, wait)
}

// look catches up, and tells for how long nothing needs to be done. If that is 0, an entry is due, with
// calls that end the sessions of dead processes. The order lock is held.
func (b *Backend) look() (wait time.Duration, dead []*call) {
	b.mu.Lock()
	defer b.mu.Unlock()
	used := b.replica.at != b.looked // by this process, since the last look: others do not move it
	err := b.advance()
	b.checkDeleted()
	if b.err != nil {
		return forever, nil
	}
	if err != nil {
		return idleAfter, nil
	}
	holds, waits, ends := b.business()
	wait = forever
	switch {
	case waits || b.waited: // once more, since the next wait may come soon
		wait = deathCheck
		now, shared := machineTime(), b.control.namespace == initialPIDNamespace // in a container, some of the dead seem to live
		if !shared || now.Sub(fsm.Instant(b.control.deaths.Load())) >= fsm.Duration(deathCheck) {
			if dead = b.deadSessions(b.allSessions()); shared {
				b.control.deaths.Store(uint64(now))
			}
		}
	case used:
		wait = idleAfter
	default:
		b.replica.rest()
	}
	b.holds, b.waited, b.looked = holds, waits, b.replica.at
	now := machineTime()
	if ends <= now || len(dead) > 0 {
		return 0, dead
	}
	wait = min(wait, time.Duration(ends.Sub(now)))
	b.planned = now.Add(fsm.Duration(wait))
	return wait, nil
}

// business tells whether this process holds or waits for anything, and when the next end that concerns
// it is due.
func (b *Backend) business() (holds, waits bool, ends fsm.Instant) {
	s := b.replica.state
	ends = never
	for id, home := range b.replica.homes {
		if home != b.control.me {
			continue
		}
		h, w := s.Busy(id)
		holds, waits = holds || h, waits || w
		if at, any := s.MaxHoldEnds(id); any {
			ends = min(ends, at)
		}
	}
	if at, any := s.NextDeadline(); any && waits {
		ends = min(ends, at)
	}
	return holds, waits, ends
}
