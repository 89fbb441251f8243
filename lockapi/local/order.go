//go:build linux || darwin

package local

import (
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// othersWait is set in the order lock while a process sleeps on it.
	othersWait = 1 << 31
	// ticketSlots exceeds every slot+1. The higher bits of a ticket are the generation.
	ticketSlots = 2 * slotsMax
	// orderSpins is how often to spin before sleeping. The order lock is held for microseconds.
	orderSpins = 100
	// A sleeper checks whether the holder has died after orderCheck, backing off to orderCheckMax.
	// Otherwise many sleepers would keep a preempted holder from running.
	orderCheck    = 5 * time.Millisecond
	orderCheckMax = 160 * time.Millisecond
	// blockedAfter is how long one process must hold the order lock to be named by Diagnose.
	blockedAfter = 50 * time.Millisecond
)

// ticket is the value of the order lock while this writer holds it. The slot's next process has a
// different ticket, so a process that found this one dead cannot steal the lock from its successor.
func (w writer) ticket() uint32 { return (w.generation()*ticketSlots | (w.slot() + 1)) &^ othersWait }

// ownerDead reports whether the writer with this ticket has died.
func (c *control) ownerDead(ticket uint32) bool {
	slot := ticket%ticketSlots - 1
	now := writerOf(slot, c.slots[slot].generation.Load())
	//fault:order-lock-stolen true
	return now.ticket() != ticket || now != c.me&^leasedWriter && !c.alive(slot)
}

// tryLock takes the order lock if it becomes free within a short spin.
func (c *control) tryLock() bool {
	w := &c.order
	for range orderSpins {
		if w.Load() == 0 && w.CompareAndSwap(0, c.me.ticket()) {
			return true
		}
	}
	return false
}

// lock takes the order lock, which is required to append. It waits indefinitely for a paused holder
// and takes over from a dead one. It returns false if the backend has stopped.
func (c *control) lock() bool {
	w := &c.order
	pause := orderCheck
	var holder orderHolder
	defer holder.forget(c)
	for !c.closing.Load() {
		held := w.Load()
		switch {
		case held == 0:
			if w.CompareAndSwap(0, c.me.ticket()|othersWait) {
				return true
			}
			continue
		case held&othersWait == 0 && !w.CompareAndSwap(held, held|othersWait):
			continue
		}
		held |= othersWait
		futexWait(w, held, pause)
		pause = min(2*pause, orderCheckMax)
		if c.ownerDead(held&^othersWait) && w.CompareAndSwap(held, c.me.ticket()|othersWait) {
			return true
		}
		holder.note(c, held&^othersWait)
	}
	return false
}

// An orderHolder is what a sleeper knows about the holder of the order lock.
type orderHolder struct {
	ticket    uint32
	published uint64 // a process that appends again and again blocks no other
	since     time.Time
	blocks    bool
}

// note records whom the sleeper has waited for, and sets control.blocker if that has lasted.
func (h *orderHolder) note(c *control, ticket uint32) {
	if published := c.published.Load(); ticket != h.ticket || published != h.published {
		h.forget(c)
		*h = orderHolder{ticket: ticket, published: published, since: time.Now()}
	} else if time.Since(h.since) >= blockedAfter && ticket != c.me.ticket() {
		h.blocks = true
		c.blocker.Store(ticket)
		wait.Wake(c.blocked)
	}
}

func (h *orderHolder) forget(c *control) {
	if h.blocks {
		c.blocker.CompareAndSwap(h.ticket, 0)
	}
}

// unlock releases the order lock. If this process has since failed and given up its slot, another
// process may already hold the lock.
func (c *control) unlock() {
	w := &c.order
	for held := w.Load(); held&^othersWait == c.me.ticket(); held = w.Load() {
		if w.CompareAndSwap(held, 0) {
			if held&othersWait != 0 {
				futexWake(w, 1)
			}
			return
		}
	}
}
