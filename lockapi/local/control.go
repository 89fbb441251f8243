//go:build linux || darwin

package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// controlFile is the control file, which is mapped by every process that uses the directory, and never shrinks. Positions
// are those of bytes in the sequence of all records, over all logs.
type controlFile struct {
	magic     [8]byte       // controlMagic, written last when the file is made
	token     atomic.Uint64 // the greatest in use, a moment ago
	boot      [32]byte      // to which all else belongs
	_         [16]byte
	order     atomic.Uint32 // lock: 0, or the ticket of its owner; the top bit if others wait
	_         [60]byte
	published atomic.Uint64 // position after the last record
	flushed   atomic.Uint64 // position after the last record that is in a log; the others are in the tail
	current   atomic.Uint64 // position at which the newest log begins
	_         [8]byte
	deaths    atomic.Uint64 // when somebody who waits has last looked whether others have died
	_         [3928]byte
	slots     [slotsMax]struct {
		generation, signal, process, namespace atomic.Uint32 // see slots.go
		_                                      [48]byte
	}
	records [tailSize]byte // see tail.go
}

const (
	// controlMagic ends with the format version, since the logs have entries of package fsm.
	controlMagic = "lockd-l" + string(rune('0'+fsm.FormatVersion))
	controlSize  = int(unsafe.Sizeof(controlFile{}))
	// openingPause is between two tries to be the only one that opens.
	openingPause = time.Millisecond
)

// A control is a mapped control file, and this process's slot in it.
type control struct {
	dir  *os.File // with a shared lock, see enter
	path string
	file *os.File
	data []byte // mapped
	*controlFile
	slot uint32
	me   writer
	// slotFile has the kernel lock of the slot, where file cannot have it.
	slotFile  *os.File
	namespace uint32 // of process IDs; 0 if it is not known
	// closing ends waits for the order lock.
	closing atomic.Bool
}

func controlPath(dir string) string { return filepath.Join(dir, "control") }

// openControl maps the control file of a directory, resets it if it is not of this boot or has no log, and
// takes a slot. reset makes the first log. The error is errDeleted if files are deleted meanwhile.
func openControl(ctx context.Context, dir string, reset func(*control) error) (_ *control, err error) {
	c := &control{path: controlPath(dir), namespace: pidNamespace()}
	if c.dir, err = enter(ctx, dir); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.close()
		}
	}()
	if c.file, err = openShared(c.path, 0); errors.Is(err, fs.ErrNotExist) {
		return nil, errDeleted
	} else if err != nil {
		return nil, err
	}
	for !lockOpening(c.file) {
		if !wait.For(ctx, nil, openingPause) {
			return nil, fmt.Errorf("%w: another process opens %s: %w", backend.ErrUnavailable, dir, ctx.Err())
		}
	}
	defer unlockOpening(c.file)
	if !c.intact() {
		return nil, errDeleted
	}
	magic := make([]byte, 8)
	if n, _ := c.file.ReadAt(magic, 0); n > 0 && string(magic) != controlMagic && string(magic) != string(make([]byte, 8)) {
		return nil, fmt.Errorf("%w: %s is of another build of lockd, or no lock directory: once no process uses %s, delete it", backend.ErrInvalid, c.path, dir)
	}
	if err := allocate(c.file, int64(controlSize)); err != nil {
		return nil, fmt.Errorf("%w: no room for %s: %w", backend.ErrUnavailable, c.path, err)
	}
	if c.data, err = unix.Mmap(int(c.file.Fd()), 0, controlSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED); err != nil {
		return nil, err
	}
	c.controlFile = (*controlFile)(unsafe.Pointer(&c.data[0]))
	boot, err := thisBoot()
	if err != nil {
		return nil, err
	}
	known := string(c.magic[:]) == controlMagic && c.boot == boot
	if known && !c.logged() && c.inUse() { // its users cannot go on for long: they learn of it, and then there is a new control file
		if err := os.Remove(c.path); err != nil {
			return nil, err
		}
		return nil, errDeleted
	}
	if !known || !c.logged() {
		if err := c.reset(boot, reset); err != nil {
			return nil, err
		}
	}
	return c, c.takeSlot()
}

// reset begins a boot: nothing is held. The directory is new, or of an earlier boot, or has lost its log.
func (c *control) reset(boot [32]byte, makeLog func(*control) error) error {
	if c.inUse() {
		return fmt.Errorf("%w: processes with another boot ID or time namespace use %s: run all containers with those of the host", backend.ErrInvalid, c.dir.Name())
	}
	c.magic = [8]byte{} // if this process dies, the next begins again
	first := tokenAfter(c.token.Load(), time.Now())
	c.token.Store(first)
	if err := c.file.Sync(); err != nil { // no token may come again after a power failure
		return err
	}
	c.order.Store(0)
	c.deaths.Store(0)
	// Positions are as unique as tokens, and so are the names of logs: processes that still use a directory
	// that was deleted do not touch those of the next.
	c.published.Store(max(c.published.Load(), align(first)))
	c.flushed.Store(c.published.Load())
	if err := makeLog(c); err != nil {
		return err
	}
	c.boot = boot
	copy(c.magic[:], controlMagic)
	return nil
}

var errDeleted = errors.New("the directory was deleted or replaced: open it again")

// intact tells whether the path still leads to the file that is mapped here.
func (c *control) intact() bool {
	var here, there unix.Stat_t
	return unix.Fstat(int(c.file.Fd()), &here) == nil && unix.Stat(c.path, &there) == nil &&
		here.Ino == there.Ino && here.Dev == there.Dev
}

func (c *control) close() {
	if c.file != nil {
		c.unlockSlot() // a child may have the files open
	}
	if c.data != nil {
		_ = unix.Munmap(c.data)
	}
	_ = c.file.Close()
	if c.slotFile != nil {
		_ = c.slotFile.Close()
	}
	leave(c.dir) // last: others may begin anew
}
