package local

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/internal/filesys"
)

// Darwin has no public futex and no public open file description locks. Processes therefore poll
// the shared words, and each slot has its own file, locked with flock(2). This code is compiled and
// reviewed, but not tested.

// Polling backs off from pollMin to pollMax.
const (
	pollMin = 50 * time.Microsecond
	pollMax = 10 * time.Millisecond
)

func lockOpening(file *os.File) bool { return tryFlock(file, unix.LOCK_EX) }

func unlockOpening(file *os.File) { tryFlock(file, unix.LOCK_UN) }

func (c *control) slotPath(slot uint32) string {
	return filepath.Join(filepath.Dir(c.path), fmt.Sprintf("slot.%d", slot))
}

func (c *control) lockSlot(slot uint32) bool {
	file, err := openOrCreate(c.slotPath(slot))
	if err != nil {
		return false
	}
	if !lockOpening(file) {
		_ = file.Close()
		return false
	}
	c.slotFile = file
	return true
}

// unlockSlot makes other processes treat this one as dead. It must not append afterwards.
func (c *control) unlockSlot() {
	if c.slotFile != nil {
		unlockOpening(c.slotFile)
	}
}

// slotLocked reports whether another process holds a slot's lock. It briefly takes the lock itself,
// so a concurrent caller sees the slot as used and checks again later.
func (c *control) slotLocked(slot uint32) bool {
	file, err := openShared(c.slotPath(slot), 0)
	if err != nil {
		return !os.IsNotExist(err)
	}
	defer file.Close()
	return !lockOpening(file)
}

func pidNamespace() uint32 { return 1 }

func bootClockOffset() (time.Duration, error) { return 0, nil }

func thisBoot(string) (bootID, error) {
	id, err := unix.Sysctl("kern.bootsessionuuid")
	return sha256.Sum256([]byte(id)), err
}

// futexWait sleeps until the word changes, for at most d.
func futexWait(w *atomic.Uint32, value uint32, d time.Duration) {
	pause := pollMin
	for start := time.Now(); w.Load() == value && time.Since(start) < d; pause = min(2*pause, pollMax) {
		time.Sleep(pause)
	}
}

func futexWake(*atomic.Uint32, int) {}

// confined returns a warning if the directory is known to be private.
func confined(*os.File) string { return "" }

// unsuitable describes a directory's filesystem if it cannot hold locks.
func unsuitable(dir string) (string, error) {
	if at, err := filesys.VolumeOf(dir); err != nil || at.Local {
		return "", err
	}
	return "a disk that other hosts may share: run a cluster instead", nil
}
