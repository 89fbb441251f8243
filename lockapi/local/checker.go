//go:build linux || darwin

package local

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// One waiting process, the checker, polls for dead processes and new deadlines on behalf of all.
// When it stops waiting, it appoints another. The others stand by: they poll rarely, and take over
// from a checker that was killed or paused. The role only saves work. Any process may close a dead
// one's sessions, so a race that leaves two checkers, or none for a while, is harmless.
//
// Waiting in the kernel would not replace this. A blocking lock cannot be canceled, and outlives a
// process whose child has the file. A pidfd needs a common PID namespace. Neither reports that a
// paused process has missed a deadline.

const (
	// deathCheck is how often the checker polls.
	deathCheck = 20 * time.Millisecond
	// checkOverdue is how long after the last check another process takes over.
	checkOverdue = 2 * deathCheck
	// standbyMax is the longest that a waiting process sleeps.
	standbyMax = 2 * time.Second
)

// checkOrStandBy does a waiting process's share of the checks. It returns how long to sleep, and
// calls that close dead processes' sessions. mu is held.
func (b *Backend) checkOrStandBy() (time.Duration, []*call) {
	c := b.control
	now, checker := c.machineTime(), writer(c.checker.Load())
	since := time.Duration(now.Sub(api.Instant(c.deaths.Load())))
	// A replaced checker does not take the role back. On an overloaded host every check is overdue,
	// and all processes would end up polling at the checker's rate.
	b.checks = checker == 0 || checker == c.me || since >= checkOverdue && !b.checks
	if !b.checks {
		return b.standbyPause(), b.deadSessions(b.hiddenFrom(checker))
	}
	c.checker.Store(uint64(c.me))
	if since < deathCheck {
		return deathCheck, nil
	}
	dead := b.deadSessions(b.allSessions())
	if len(dead) == 0 { // otherwise the check stays due until their sessions are closed
		c.deaths.Store(uint64(c.machineTime()))
	}
	return deathCheck, dead
}

// standbyPause grows with the number of waiting processes, so that together they poll about as
// often as the checker. It is random because a deadline wakes all of them at the same time.
func (b *Backend) standbyPause() time.Duration {
	var counted [slotsMax]bool
	pause := deathCheck
	for id, owner := range b.replica.owners {
		if !counted[owner.slot()] && b.replica.state.Waits(id) {
			counted[owner.slot()] = true
			pause = min(pause+deathCheck, standbyMax)
		}
	}
	return pause - rand.N(pause/4)
}

// hiddenFrom returns the sessions in this PID namespace, if the checker is in another. From there,
// some dead processes appear alive: see alive.
func (b *Backend) hiddenFrom(checker writer) []api.SessionID {
	elsewhere := func(w writer) bool { return b.control.slots[w.slot()].namespace.Load() != b.control.namespace }
	if !elsewhere(checker) {
		return nil
	}
	return slices.DeleteFunc(b.allSessions(), func(id api.SessionID) bool { return elsewhere(b.replica.owners[id]) })
}

// resign passes on the checker's role, if this process has it. The youngest waiting session gets
// it, because it will probably be served last. mu is held.
func (b *Backend) resign() {
	c := b.control
	b.checks = false
	if writer(c.checker.Load()) != c.me {
		return
	}
	youngest, next := api.SessionID(0), writer(0)
	for id, owner := range b.replica.owners {
		if id > youngest && owner != c.me && b.replica.state.Waits(id) && !c.dead(owner) {
			youngest, next = id, owner
		}
	}
	if c.checker.CompareAndSwap(uint64(c.me), uint64(next)) && next != 0 {
		c.wake(next.slot())
	}
}
