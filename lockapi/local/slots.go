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

// A writer identifies a process that has used the directory, by slot and slot generation. It also
// says whether the process's sessions are leased.
type writer uint64

const leasedWriter writer = 1 << 31

func writerOf(slot, generation uint32) writer { return writer(generation)<<32 | writer(slot) }

func (w writer) slot() uint32       { return uint32(w &^ leasedWriter) }
func (w writer) leased() bool       { return w&leasedWriter != 0 }
func (w writer) generation() uint32 { return uint32(w >> 32) }

// A slot in the control file holds its generation, a futex word for the current process, and that
// process's PID and PID namespace. For the rest, see collect.go.

// alive reports whether another process owns the slot. The kernel lock alone is not enough: a child
// that inherited the file, or was forked without exec, keeps the lock after its parent dies.
func (c *control) alive(slot uint32) bool {
	if !c.slotLocked(slot) {
		return false
	}
	other := &c.slots[slot]
	comparable := c.namespace != 0 && other.namespace.Load() == c.namespace
	return !comparable || !errors.Is(unix.Kill(int(other.process.Load()), 0), unix.ESRCH)
}

// inUse reports whether another process owns any slot.
func (c *control) inUse() bool {
	for slot := range uint32(slotsMax) {
		if c.alive(slot) {
			return true
		}
	}
	return false
}

// takeSlot takes a slot that no live process owns.
func (c *control) takeSlot() error {
	for slot := range uint32(slotsMax) {
		if !c.lockSlot(slot) {
			continue
		}
		c.slot = slot
		own := &c.slots[slot]
		c.me = writerOf(slot, own.generation.Add(1)) // first, to invalidate the previous owner
		own.collected.Store(0)
		own.ttl.Store(0)
		own.namespace.Store(0)
		own.process.Store(uint32(os.Getpid()))
		own.namespace.Store(c.namespace)
		return nil
	}
	return fmt.Errorf("%w: %d processes already use the directory", backend.ErrLimit, slotsMax)
}

// dead reports whether a writer has died.
func (c *control) dead(w writer) bool {
	return w != c.me && (c.slots[w.slot()].generation.Load() != w.generation() || w.slot() != c.slot && !c.alive(w.slot()))
}
