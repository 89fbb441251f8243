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

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// controlFile is the layout of the control file, which every process maps and which never shrinks.
// Positions are byte offsets in the sequence of all records, across logs.
type controlFile struct {
	magic     [8]byte       // controlMagic, written last during initialization
	token     atomic.Uint64 // the highest token issued, slightly stale
	boot      [32]byte      // the boot that all other fields belong to
	_         [16]byte
	order     atomic.Uint32 // lock: 0 or its holder's ticket; the top bit means waiters
	_         [60]byte
	published atomic.Uint64 // position after the last record
	flushed   atomic.Uint64 // position after the last record in a log file; the rest are in the tail
	current   atomic.Uint64 // position at which the newest log begins
	_         [8]byte
	deaths    atomic.Uint64 // when a waiter last checked for dead processes
	_         [3928]byte
	slots     [slotsMax]struct {
		generation, signal, process, namespace atomic.Uint32 // see slots.go
		_                                      [48]byte
	}
	records [tailSize]byte // see tail.go
}

const (
	controlSize = int(unsafe.Sizeof(controlFile{}))
	// openingPause is the delay between attempts to take the opening lock.
	openingPause = time.Millisecond
)

// controlMagic ends with the format version: all processes apply the same log.
func controlMagic() [8]byte { return [8]byte(api.AppendFormat([]byte("lkdl"))) }

// A control is a mapped control file, and this process's slot in it.
type control struct {
	dir  *os.File // holds a shared flock; see enter
	path string
	file *os.File
	data []byte // mapped
	*controlFile
	slot uint32
	me   writer
	// slotFile holds the slot's kernel lock on systems where file cannot.
	slotFile  *os.File
	namespace uint32 // PID namespace; 0 if unknown
	// closing aborts waits for the order lock.
	closing atomic.Bool
}

func controlPath(dir string) string { return filepath.Join(dir, "control") }

// openControl maps a directory's control file, resets it if it is from another boot or has no log,
// and takes a slot. reset creates the first log. The error is errDeleted if files are deleted
// concurrently.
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
			return nil, fmt.Errorf("%w: another process is opening %s: %w", backend.ErrUnavailable, dir, ctx.Err())
		}
	}
	defer unlockOpening(c.file)
	if !c.intact() {
		return nil, errDeleted
	}
	var magic [8]byte
	_, _ = c.file.ReadAt(magic[:], 0) // a new file is empty
	if magic != controlMagic() && magic != [8]byte{} {
		return nil, fmt.Errorf("%w: %s is from %w, or from another program: use one build for all programs, "+
			"and delete %s once no process uses it", backend.ErrInvalid, c.path, api.ErrFormat, dir)
	}
	if err := allocate(c.file, int64(controlSize)); err != nil {
		return nil, fmt.Errorf("%w: no space for %s: %w", backend.ErrUnavailable, c.path, err)
	}
	if c.data, err = unix.Mmap(int(c.file.Fd()), 0, controlSize, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_SHARED); err != nil {
		return nil, err
	}
	c.controlFile = (*controlFile)(unsafe.Pointer(&c.data[0]))
	boot, err := thisBoot()
	if err != nil {
		return nil, err
	}
	known := c.magic == controlMagic() && c.boot == boot
	if known && !c.logged() && c.inUse() { // make its users stop, then create a new control file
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

// reset starts a boot with no locks held. The directory is new, is from an earlier boot, or has
// lost its log.
func (c *control) reset(boot [32]byte, createLog func(*control) error) error {
	if c.inUse() {
		return fmt.Errorf("%w: processes with another boot ID or time namespace use %s: run all containers with the host's",
			backend.ErrInvalid, c.dir.Name())
	}
	c.magic = [8]byte{} // if this process dies, the next one starts over
	first := tokenAfter(c.token.Load(), time.Now())
	c.token.Store(first)
	if err := c.file.Sync(); err != nil { // tokens must not repeat after a power failure
		return err
	}
	c.order.Store(0)
	c.deaths.Store(0)
	// Positions, and therefore log names, are as unique as tokens, so processes that still use a
	// deleted directory do not touch its successor's logs.
	c.published.Store(max(c.published.Load(), align(first)))
	c.flushed.Store(c.published.Load())
	if err := createLog(c); err != nil {
		return err
	}
	c.boot = boot
	c.magic = controlMagic()
	return nil
}

var errDeleted = errors.New("the directory was deleted or replaced: open it again")

// intact reports whether the path still refers to the mapped file.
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
	leave(c.dir) // last, because other processes may then reset the directory
}
