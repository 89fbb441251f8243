//go:build linux || darwin

package local

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// slotsMax is how many processes can use a directory at a time.
const slotsMax = 1024

// A writer is a process that has used the directory: its slot, and how many had the slot before.
type writer uint64

func writerOf(slot, generation uint32) writer { return writer(generation)<<32 | writer(slot) }

func (w writer) slot() uint32       { return uint32(w) }
func (w writer) generation() uint32 { return uint32(w >> 32) }

// A slot of the control file has the number of processes that have had it, a word at which the present one waits, the ID
// of that process, and the namespace in which it is valid.

// alive tells whether another process has the slot. The kernel lock alone does not say that: a child that
// was given the open file, or was forked without exec, keeps it when its parent dies.
func (c *control) alive(slot uint32) bool {
	if !c.slotLocked(slot) {
		return false
	}
	other := &c.slots[slot]
	comparable := c.namespace != 0 && other.namespace.Load() == c.namespace
	return !comparable || !errors.Is(unix.Kill(int(other.process.Load()), 0), unix.ESRCH)
}

// inUse tells whether another process has any slot.
func (c *control) inUse() bool {
	for slot := range uint32(slotsMax) {
		if c.alive(slot) {
			return true
		}
	}
	return false
}

// takeSlot takes a slot that no living process has.
func (c *control) takeSlot() error {
	for slot := range uint32(slotsMax) {
		if !c.lockSlot(slot) {
			continue
		}
		c.slot = slot
		own := &c.slots[slot]
		c.me = writerOf(slot, own.generation.Add(1)) // first: it ends the claims of the one before
		own.namespace.Store(0)
		own.process.Store(uint32(os.Getpid()))
		own.namespace.Store(c.namespace)
		return nil
	}
	return fmt.Errorf("%w: %d processes use the directory already", backend.ErrLimit, slotsMax)
}

// dead tells whether a writer has died.
func (c *control) dead(w writer) bool {
	return w != c.me && (c.slots[w.slot()].generation.Load() != w.generation() || w.slot() != c.slot && !c.alive(w.slot()))
}
