package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/filesys"
)

// StoreLog appends one entry; see StoreLogs.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries, which must continue the log; an empty log can start at any index. On
// success the entries are durable. After an error, any of them might be present when the log is
// reopened, and all appends fail until then, because a successful fsync proves nothing after a
// failed one. The exceptions are ErrFull and errors that satisfy OutOfDescriptors: nothing was
// written, and the caller can retry.
func (l *Log) StoreLogs(entries []*raft.Log) error { return l.append(entries, true) }

// Append is StoreLogs without the fsync. The entries are durable only after Sync; a power failure
// before then might keep only some of them.
func (l *Log) Append(entries []*raft.Log) error { return l.append(entries, false) }

// Sync makes the entries written by Append durable. After an error, all appends fail.
func (l *Log) Sync() error {
	if !l.appending.CompareAndSwap(false, true) {
		return errConcurrentAppend
	}
	defer l.appending.Store(false)
	return l.syncWritten()
}

func (l *Log) syncWritten() error {
	if l.failed != nil || !l.unsynced {
		return l.failed
	}
	//fault:ack-before-fsync skip
	if err := filesys.SyncData(l.tail.file); err != nil {
		return l.fail(err)
	}
	l.unsynced = false
	return nil
}

var errConcurrentAppend = errors.New("concurrent appends to one log")

func (l *Log) append(entries []*raft.Log, durable bool) error {
	if len(entries) == 0 {
		return nil
	}
	if !l.appending.CompareAndSwap(false, true) {
		return errConcurrentAppend
	}
	defer l.appending.Store(false)
	if err := l.syncWritten(); err != nil { // at most one write may be incomplete after a crash
		return err
	}
	reset, size, err := l.checkAppend(entries)
	if err != nil {
		return err
	}
	if l.offset+size+sealSize > l.tail.size {
		if err := l.rotate(size); OutOfDescriptors(err) || errors.Is(err, ErrFull) {
			return err // nothing was changed
		} else if err != nil {
			return l.fail(err)
		}
	}
	locations := l.encode(entries, reset)
	if err := l.write(l.buffer, durable); err != nil {
		return l.fail(err)
	}
	l.mu.Lock()
	if len(l.locations) == 0 {
		l.first = entries[0].Index
	}
	l.locations = append(l.locations, locations...)
	l.mu.Unlock()
	l.prepareSpare()
	return nil
}

func (l *Log) fail(err error) error {
	l.failed = fmt.Errorf("append to the log: %w", err)
	return l.failed
}

// checkAppend validates the entries and returns the size of their records. reset reports whether
// they are the first entries of an empty log.
func (l *Log) checkAppend(entries []*raft.Log) (reset bool, size int64, err error) {
	l.mu.RLock()
	next := l.lastLocked() + 1
	reset = len(l.locations) == 0
	closed := l.closed
	l.mu.RUnlock()
	if closed {
		return false, 0, errClosed
	}
	if reset {
		next = entries[0].Index
	}
	for _, entry := range entries {
		if entry.Index != next || next == 0 {
			return false, 0, fmt.Errorf("append to the log: got entry %d, want %d", entry.Index, next)
		}
		if err := checkSize(entry); err != nil {
			return false, 0, err
		}
		size += int64(recordSize(len(entry.Data) + len(entry.Extensions)))
		next++
	}
	if size > writeMax {
		return false, 0, fmt.Errorf("append to the log: batch of %d bytes exceeds the limit of %d", size, writeMax)
	}
	return reset, size, nil
}

// encode encodes the entries into l.buffer as one write, and returns the locations that their
// records will have.
func (l *Log) encode(entries []*raft.Log, reset bool) []location {
	l.buffer = l.buffer[:0]
	locations := make([]location, len(entries))
	for i, entry := range entries {
		h := entryHead(entry, l.lastWrite+1)
		if i == 0 && reset {
			h.flags |= flagReset
		}
		if i == len(entries)-1 {
			h.flags |= flagLast
		}
		offset := l.offset + int64(len(l.buffer))
		locations[i] = location{l.tail, uint32(offset), uint32(len(entry.Data) + len(entry.Extensions))}
		l.buffer = appendRecord(l.buffer, l.tail.seed, offset, h, entry.Data, entry.Extensions)
	}
	return locations
}

// write appends data to the tail as one write, and fsyncs it if durable is set.
func (l *Log) write(data []byte, durable bool) error {
	if err := l.step.do("write"); err != nil {
		return err
	}
	if _, err := l.tail.file.WriteAt(data, l.offset); err != nil {
		return err
	}
	//fault:ack-before-fsync false
	if durable {
		if err := filesys.SyncData(l.tail.file); err != nil {
			return err
		}
	}
	l.unsynced = !durable
	l.offset += int64(len(data))
	l.lastWrite++
	if cap(l.buffer) > bufferKeepMax {
		l.buffer = nil
	}
	return nil
}

// bufferKeepMax is the capacity of the largest buffer that is reused.
const bufferKeepMax = 1 << 20

// prepareSpare creates the next segment's file once the tail is half full, so that the log can
// continue even if file descriptors or disk space run out later. It ignores errors: rotate retries
// and reports them.
func (l *Log) prepareSpare() {
	if l.spare != nil || l.noSpare || l.offset < l.tail.size/2 {
		return
	}
	var err error
	l.spare, err = l.createSpare()
	l.noSpare = err != nil && !OutOfDescriptors(err) // retry soon if out of descriptors
}

func (l *Log) createSpare() (*os.File, error) {
	if err := l.checkDir(); err != nil {
		return nil, err
	}
	return createFile(filepath.Join(l.dir, spareName), l.segmentSize, l.step)
}

// MakeRoom reserves space for the entries that will replace a suffix, or returns ErrFull. Call it
// before deleting the suffix: if the append then failed, the log would be shorter than Raft
// assumes.
func (l *Log) MakeRoom() error {
	if l.spare != nil || l.tail.size-l.offset >= l.segmentSize/2 { // twice a leader's largest batch
		return nil
	}
	file, err := l.createSpare()
	if err != nil {
		return OrFull(err)
	}
	l.spare = file
	return nil
}

// ErrFull means that there is no space for more entries. The log is unchanged, and appends can
// resume once space is available.
var ErrFull = errors.New("no disk space for the log")

// OrFull wraps err in ErrFull if it indicates a full disk.
func OrFull(err error) error {
	if filesys.IsFull(err) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}

// rotate creates the next segment, then seals the tail. After a crash between the two steps, Open
// finds an empty segment after an unsealed tail, and removes it. A sealed tail without a successor
// means that a segment was lost.
func (l *Log) rotate(need int64) error {
	if err := l.checkDir(); err != nil {
		return err
	}
	size := max(l.segmentSize, segmentHeader+need+sealSize)
	number := l.tail.number + 1
	file := l.spare
	if file == nil || size > l.segmentSize {
		var err error
		if file, err = createFile(filepath.Join(l.dir, segmentName(number)+temporary), size, l.step); err != nil {
			return OrFull(err)
		}
	} else {
		l.spare = nil
	}
	next, err := publishSegment(file, l.directory, segment{number: number, firstWrite: l.lastWrite + 2, size: size},
		l.owner, l.step)
	if err != nil {
		return err
	}
	seal := recordHead{write: l.lastWrite + 1, kind: kindSeal, flags: flagLast}
	if err := l.write(appendRecord(nil, l.tail.seed, l.offset, seal), true); err != nil {
		return errors.Join(err, next.close())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	left := l.tail
	l.tail = next
	l.offset = segmentHeader
	l.noSpare = false
	l.segments = append(l.segments, next)
	return l.keepOpen(left)
}

// OutOfDescriptors reports whether err means that the process or the system has too many open
// files, which is a temporary condition.
func OutOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
