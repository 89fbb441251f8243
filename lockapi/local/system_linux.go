package local

import (
	"crypto/sha256"
	"errors"
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/clock"
)

// Kernel locks are on bytes that are not in the control file: one for who opens or resets the
// directory, and one for each slot. They belong to the open file, and are only ever tried: a wait for
// one cannot be ended, and may succeed on a closed file.
const (
	openingByte = 1 << 40
	slotsByte   = openingByte + 1
)

func lockOpening(file *os.File) bool { return setLock(file, unix.F_WRLCK, openingByte) }

func unlockOpening(file *os.File) { setLock(file, unix.F_UNLCK, openingByte) }

func (c *control) lockSlot(slot uint32) bool {
	return setLock(c.file, unix.F_WRLCK, slotsByte+int64(slot))
}

// unlockSlot makes this process dead for others. It must not append any more.
func (c *control) unlockSlot() { setLock(c.file, unix.F_UNLCK, slotsByte+int64(c.slot)) }

func setLock(file *os.File, kind int16, at int64) bool {
	return unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind, Start: at, Len: 1}) == nil
}

// slotLocked tells whether another process has the lock of a slot.
func (c *control) slotLocked(slot uint32) bool {
	at := unix.Flock_t{Type: unix.F_WRLCK, Start: slotsByte + int64(slot), Len: 1}
	err := unix.FcntlFlock(c.file.Fd(), unix.F_OFD_GETLK, &at)
	return err != nil || at.Type != unix.F_UNLCK
}

// pidNamespace identifies those that see the same process IDs; 0 if it is not known.
func pidNamespace() uint32 {
	var at unix.Stat_t
	if err := unix.Stat("/proc/self/ns/pid", &at); err != nil {
		return 0
	}
	return uint32(at.Ino)
}

// thisBoot identifies the boot and the time namespace: boot_id alone is the same in all of them, and
// their clocks differ.
func thisBoot() (id [32]byte, err error) {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, other := os.Readlink("/proc/self/ns/time")
	if errors.Is(other, os.ErrNotExist) { // before Linux 5.6
		other = nil
	}
	return sha256.Sum256([]byte(string(boot) + namespace)), errors.Join(err, other)
}

// machineTime is the time since boot: the same clock for all processes, which no one can set.
func machineTime() fsm.Instant { return fsm.Instant(clock.System()()) }

const (
	futexOpWait = 0
	futexOpWake = 1
)

// futexWait sleeps until it is woken, if the word still has the value, but no longer than d. It may
// return earlier. The word may be shared with other processes.
func futexWait(w *atomic.Uint32, value uint32, d time.Duration) {
	limit := unix.NsecToTimespec(int64(d))
	_, _, _ = unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(w)), futexOpWait, uintptr(value), uintptr(unsafe.Pointer(&limit)), 0, 0)
}

func futexWake(w *atomic.Uint32, sleepers int) {
	_, _, _ = unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(w)), futexOpWake, uintptr(sleepers), 0, 0, 0)
}

// allocate gives a file this size, and space on the disk for all of it.
func allocate(file *os.File, size int64) error { return unix.Fallocate(int(file.Fd()), 0, 0, size) }

const (
	shared  = ", which other machines may use too: run a cluster"
	copying = ", which may have no space for a change: choose a directory in /run or /dev/shm"
	strange = "a filesystem that is neither tmpfs nor ext4, XFS, F2FS or overlayfs"
)

// filesystems says what is wrong with each that is known. On the good ones, a file that has its space can
// be written when the disk is full. Others need new space for each change; without it, the kernel ends a
// process that writes through a map. Those of the network do not share maps between machines, which
// would each grant the same locks.
var filesystems = map[int64]string{
	unix.TMPFS_MAGIC: "", unix.RAMFS_MAGIC: "", unix.OVERLAYFS_SUPER_MAGIC: "",
	unix.EXT4_SUPER_MAGIC: "", unix.XFS_SUPER_MAGIC: "", unix.F2FS_SUPER_MAGIC: "",
	unix.BTRFS_SUPER_MAGIC: "Btrfs" + copying, 0x2fc12fc1: "ZFS" + copying,
	unix.NFS_SUPER_MAGIC: "NFS" + shared, unix.CIFS_SUPER_MAGIC: "CIFS" + shared, unix.SMB2_SUPER_MAGIC: "SMB" + shared,
	unix.V9FS_MAGIC: "9P" + shared, unix.CEPH_SUPER_MAGIC: "Ceph" + shared, unix.FUSE_SUPER_MAGIC: "FUSE" + shared,
}

// unsuitable says on what kind of filesystem a directory is, if locks cannot be there.
func unsuitable(dir string) (string, error) {
	var at unix.Statfs_t
	err := unix.Statfs(dir, &at)
	if wrong, known := filesystems[int64(at.Type)]; known {
		return wrong, err
	}
	return strange, err
}
