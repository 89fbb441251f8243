package hostlocal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// processesMax is the number of processes that can share a page.
	processesMax = 64
	// pageSize is at least the size of a page struct.
	pageSize = 1 << 16
)

// A page is the shared memory of a contest. native/locks.c has the same layout.
type page struct {
	stop atomic.Uint32
	_    [60]byte

	// These are updated under the lock, without atomic increments, so overlapping holders lose
	// updates.
	last, entered, handoffs atomic.Uint64
	_                       [4096 - 64 - 24]byte // includes the mutex of native/locks.c

	processes [processesMax]struct {
		cycles atomic.Uint64
		_      [56]byte
	}
}

// openPage maps a directory's page, creating it if necessary.
func openPage(dir string) (*page, error) {
	file, err := os.OpenFile(filepath.Join(dir, "page"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if err := file.Truncate(pageSize); err != nil {
		return nil, err
	}
	data, err := unix.Mmap(int(file.Fd()), 0, pageSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, err
	}
	return (*page)(unsafe.Pointer(&data[0])), nil
}

func (p *page) close() error {
	return unix.Munmap(unsafe.Slice((*byte)(unsafe.Pointer(p)), pageSize))
}

// enter is the critical section.
func (p *page) enter(slot uint64) {
	entered := p.entered.Load()
	if p.last.Load() != slot {
		p.last.Store(slot)
		p.handoffs.Store(p.handoffs.Load() + 1)
	}
	p.entered.Store(entered + 1)
}

var errNoExclusion = errors.New("several processes held the lock at a time")

// check returns an error if the lock failed to provide mutual exclusion. All processes must have
// exited.
func (p *page) check() error {
	cycles := uint64(0)
	for i := range p.processes {
		cycles += p.processes[i].cycles.Load()
	}
	if entered := p.entered.Load(); entered != cycles {
		return fmt.Errorf("%w: %d cycles, but %d were counted under the lock", errNoExclusion, cycles, entered)
	}
	return nil
}
