package local

import (
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/internal/filesys"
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

// pidNamespace returns the ID of this process's PID namespace, or 0 if it is unknown.
func pidNamespace() uint32 {
	var at unix.Stat_t
	if err := unix.Stat("/proc/self/ns/pid", &at); err != nil {
		return 0
	}
	return uint32(at.Ino)
}

const (
	futexOpWait = 0
	futexOpWake = 1
)

// futexWait sleeps for at most d or until it is woken, provided that the word still has the value.
// It may return spuriously. The word may be shared with other processes.
func futexWait(w *atomic.Uint32, value uint32, d time.Duration) {
	limit := unix.NsecToTimespec(int64(d))
	_, _, _ = unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(w)), futexOpWait, uintptr(value),
		uintptr(unsafe.Pointer(&limit)), 0, 0)
}

func futexWake(w *atomic.Uint32, sleepers int) {
	_, _, _ = unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(w)), futexOpWake, uintptr(sleepers), 0, 0, 0)
}

const (
	shared  = ", which other hosts may share: run a cluster instead"
	copying = ", where writes can fail for lack of space: choose a directory in /run or /dev/shm"
	strange = "a filesystem that is not tmpfs, ramfs, ext4, XFS, F2FS or overlayfs"
)

// filesystems gives the problem with each known filesystem, or "" if there is none. On a suitable
// one, a preallocated file stays writable when the disk is full. Copy-on-write filesystems need new
// space for each write, and without it the kernel kills a process that writes through a mapping.
// Network filesystems do not share mappings between hosts, so each host would grant the same locks.
var filesystems = map[uint32]string{
	unix.TMPFS_MAGIC: "", unix.RAMFS_MAGIC: "", unix.OVERLAYFS_SUPER_MAGIC: "",
	unix.EXT4_SUPER_MAGIC: "", unix.XFS_SUPER_MAGIC: "", unix.F2FS_SUPER_MAGIC: "",
	unix.BTRFS_SUPER_MAGIC: "Btrfs" + copying, 0x2fc12fc1: "ZFS" + copying,
	unix.NFS_SUPER_MAGIC: "NFS" + shared, unix.CIFS_SUPER_MAGIC: "CIFS" + shared, unix.SMB2_SUPER_MAGIC: "SMB" + shared,
	unix.V9FS_MAGIC: "9P" + shared, unix.CEPH_SUPER_MAGIC: "Ceph" + shared, unix.FUSE_SUPER_MAGIC: "FUSE" + shared,
}

// unsuitable describes a directory's filesystem if it cannot hold locks.
func unsuitable(dir string) (string, error) {
	at, err := filesys.VolumeOf(dir)
	if wrong, known := filesystems[at.Magic]; known {
		return wrong, err
	}
	return strange, err
}
