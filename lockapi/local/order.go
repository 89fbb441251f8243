//go:build linux || darwin

package local

import (
	"time"
)

const (
	// othersWait is set in the order lock while somebody sleeps for it.
	othersWait = 1 << 31
	// ticketSlots is greater than every slot+1: the bits above are of the generation.
	ticketSlots = 2 * slotsMax
	// orderSpins is how often to look at the order lock before sleeping: it is held for microseconds.
	orderSpins = 100
	// orderCheck is how often a sleeper looks whether the owner has died.
	orderCheck = 5 * time.Millisecond
)

// ticket is what is in the order lock while this writer has it. The next process in the same slot has
// another one: whoever has found this one dead cannot take the lock from that one.
func (w writer) ticket() uint32 { return (w.generation()*ticketSlots | (w.slot() + 1)) &^ othersWait }

// ownerDead tells whether the writer with this ticket has died.
func (c *control) ownerDead(ticket uint32) bool {
	slot := ticket%ticketSlots - 1
	now := writerOf(slot, c.slots[slot].generation.Load())
	//fault:order-lock-stolen true
	return now.ticket() != ticket || now != c.me && !c.alive(slot)
}

// tryLock takes the order lock if it is free soon.
func (c *control) tryLock() bool {
	w := &c.order
	for range orderSpins {
		if w.Load() == 0 && w.CompareAndSwap(0, c.me.ticket()) {
			return true
		}
	}
	return false
}

// lock takes the order lock: whoever has it may append. It waits for as long as its owner is
// stopped, or until the backend is closed: then it returns false. If the owner has died, the lock
// passes to the next.
func (c *control) lock() bool {
	w := &c.order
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
		futexWait(w, held, orderCheck)
		if c.ownerDead(held&^othersWait) && w.CompareAndSwap(held, c.me.ticket()|othersWait) {
			return true
		}
	}
	return false
}

// unlock gives the order lock back. If this process has given up its slot meanwhile, because it cannot go on,
// another one may have the lock already.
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
