//go:build linux || darwin

package local

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// The tail is the part of the control file that holds the records not yet in a log file. An append
// is therefore a memory copy, and only one in thousands makes a system call. Access to the tail
// requires the order lock. If a process dies during an append, its record is never published and is
// overwritten. If it dies during a flush, the next process flushes again.

const (
	tailSize = 256 << 10
	// entryFull is the size at which an entry accepts no more commands.
	entryFull = tailSize / 2

	// A record is: size of the entry u32, checksum of the header u32, writer u64, entry
	// (fsm.SealEntry), and zeros up to a multiple of 8.
	recordHeader = 16
)

// errDamaged means that a file is corrupt and what was read is discarded. Processes that have
// already applied the records continue, and the next log is intact.
var errDamaged = errors.New("a file is damaged, possibly by another program: stop all processes that use the " +
	"directory, and move it aside")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// headerSum covers what the entry's checksum does not. A corrupt writer field would make a lock's
// holder appear dead.
func headerSum(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[:4], castagnoli), castagnoli, b[8:recordHeader])
}

func recordSize(entry int) uint64 { return align(recordHeader + uint64(entry)) }

func align(n uint64) uint64 { return (n + 7) &^ 7 }

// parseRecord returns the first record of b.
func parseRecord(b []byte) (by writer, entry []byte, size uint64, err error) {
	if len(b) < recordHeader || binary.LittleEndian.Uint32(b[4:]) != headerSum(b) {
		return 0, nil, 0, errDamaged
	}
	n := binary.LittleEndian.Uint32(b)
	size = recordSize(int(n))
	if size > uint64(len(b)) {
		return 0, nil, 0, errDamaged
	}
	return writer(binary.LittleEndian.Uint64(b[8:])), b[recordHeader : recordHeader+n], size, nil
}

// tail returns the unflushed records starting at a position.
func (c *control) tail(from uint64) []byte {
	flushed := c.flushed.Load()
	return c.records[from-flushed : c.published.Load()-flushed]
}

// append publishes an entry. l is the current log. On error nothing was appended.
func (c *control) append(l *logFile, entry []byte) error {
	size, at := recordSize(len(entry)), c.published.Load()
	if size > tailSize {
		return fmt.Errorf("an entry of %d bytes is too large", size)
	}
	if at+size-c.flushed.Load() > tailSize {
		if err := c.flush(l); err != nil {
			return err
		}
	}
	b := c.records[at-c.flushed.Load():]
	binary.LittleEndian.PutUint32(b, uint32(len(entry)))
	binary.LittleEndian.PutUint64(b[8:], uint64(c.me))
	binary.LittleEndian.PutUint32(b[4:], headerSum(b))
	copy(b[recordHeader:], entry)
	c.published.Store(at + size)
	return nil
}

// flush writes the tail to the log.
func (c *control) flush(l *logFile) error {
	flushed := c.flushed.Load()
	if err := l.write(flushed, c.tail(flushed)); err != nil {
		return err
	}
	c.flushed.Store(c.published.Load())
	return nil
}
