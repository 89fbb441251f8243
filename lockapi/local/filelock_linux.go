package local

import (
	"os"

	"golang.org/x/sys/unix"
)

// Kernel locks cover bytes beyond the end of the control file: one for opening or resetting the
// directory, and one per slot. They belong to the open file description and are only ever tried,
// because a blocking wait cannot be canceled and may succeed on a closed file.
const (
	openingByte = 1 << 40
	slotsByte   = openingByte + 1
)

func lockOpening(file *os.File) bool { return setLock(file, unix.F_WRLCK, openingByte) }

func unlockOpening(file *os.File) { setLock(file, unix.F_UNLCK, openingByte) }

func (c *control) lockSlot(slot uint32) bool {
	return setLock(c.file, unix.F_WRLCK, slotsByte+int64(slot))
}

// unlockSlot makes other processes treat this one as dead. It must not append afterwards.
func (c *control) unlockSlot() { setLock(c.file, unix.F_UNLCK, slotsByte+int64(c.slot)) }

func setLock(file *os.File, kind int16, at int64) bool {
	return unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind, Start: at, Len: 1}) == nil
}

// slotLocked reports whether another process holds a slot's lock.
func (c *control) slotLocked(slot uint32) bool {
	at := unix.Flock_t{Type: unix.F_WRLCK, Start: slotsByte + int64(slot), Len: 1}
	err := unix.FcntlFlock(c.file.Fd(), unix.F_OFD_GETLK, &at)
	return err != nil || at.Type != unix.F_UNLCK
}
