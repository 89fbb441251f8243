package raftlog

import (
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"github.com/hashicorp/raft"
)

// StoreLog appends one entry; see StoreLogs.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries. They must continue the log; an empty log may begin at any index. After
// nil they survive a power cut. After an error any of them may be there when the log is opened
// again, and until then nothing more can be appended: after a failed flush, a successful one proves
// nothing. The exceptions are ErrFull and errors for which OutOfDescriptors is true: nothing was
// written, and the caller may try again.
func (l *Log) StoreLogs(entries []*raft.Log) error { return l.append(entries, true) }

// Append is StoreLogs without the flush: the entries survive a power cut after Flush. Until then a
// cut may leave a part of them.
func (l *Log) Append(entries []*raft.Log) error { return l.append(entries, false) }

// Flush makes durable what Append has written. After an error nothing more can be appended.
func (l *Log) Flush() error {
	if !l.appending.CompareAndSwap(false, true) {
		return errTwoAppend
	}
	defer l.appending.Store(false)
	return l.flushWritten()
}

func (l *Log) flushWritten() error {
	if l.failed != nil || !l.unflushed {
		return l.failed
	}
	//fault:ack-before-fsync skip
	if err := flush(l.tail.file); err != nil {
		return l.fail(err)
	}
	l.unflushed = false
	return nil
}

var errTwoAppend = errors.New("two goroutines append to one log")

func (l *Log) append(entries []*raft.Log, durable bool) error {
	if len(entries) == 0 {
		return nil
	}
	if !l.appending.CompareAndSwap(false, true) {
		return errTwoAppend
	}
	defer l.appending.Store(false)
	if err := l.flushWritten(); err != nil { // at most one write may be incomplete after a crash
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
	places := l.encode(entries, reset)
	if err := l.write(l.buffer, durable); err != nil {
		return l.fail(err)
	}
	l.mu.Lock()
	if len(l.locations) == 0 {
		l.first = entries[0].Index
	}
	l.locations = append(l.locations, places...)
	l.mu.Unlock()
	l.prepareSpare()
	return nil
}

func (l *Log) fail(err error) error {
	l.failed = fmt.Errorf("append to the log: %w", err)
	return l.failed
}

// checkAppend checks whether the entries can be appended, and returns the size of their records.
// reset tells that they are the first entries of an empty log.
func (l *Log) checkAppend(entries []*raft.Log) (reset bool, size int64, err error) {
	l.mu.RLock()
	next, reset, closed := l.lastLocked()+1, len(l.locations) == 0, l.closed
	l.mu.RUnlock()
	if closed {
		return false, 0, errClosed
	}
	if reset {
		next = entries[0].Index
	}
	for _, entry := range entries {
		if entry.Index != next || next == 0 {
			return false, 0, fmt.Errorf("append to the log: entry %d comes where %d is next", entry.Index, next)
		}
		if err := checkSize(entry); err != nil {
			return false, 0, err
		}
		size += int64(recordSize(len(entry.Data) + len(entry.Extensions)))
		next++
	}
	if size > writeMax {
		return false, 0, fmt.Errorf("append to the log: %d bytes at once, at most %d are allowed", size, writeMax)
	}
	return reset, size, nil
}

// encode encodes the entries as one write in l.buffer, and returns the future locations of their
// records.
func (l *Log) encode(entries []*raft.Log, reset bool) []location {
	l.buffer = l.buffer[:0]
	places := make([]location, len(entries))
	for i, entry := range entries {
		h := headOf(entry, l.lastWrite+1)
		if i == 0 && reset {
			h.flags |= flagReset
		}
		if i == len(entries)-1 {
			h.flags |= flagLast
		}
		offset := l.offset + int64(len(l.buffer))
		places[i] = location{l.tail, uint32(offset), uint32(len(entry.Data) + len(entry.Extensions))}
		l.buffer = appendRecord(l.buffer, l.tail.seed, offset, h, entry.Data, entry.Extensions)
	}
	return places
}

// write writes data to the tail as one write. After nil it is durable, if that is asked for.
func (l *Log) write(data []byte, durable bool) error {
	if err := l.step.do("write"); err != nil {
		return err
	}
	if _, err := l.tail.file.WriteAt(data, l.offset); err != nil {
		return err
	}
	//fault:ack-before-fsync false
	if durable {
		if err := flush(l.tail.file); err != nil {
			return err
		}
	}
	l.unflushed = !durable
	l.offset += int64(len(data))
	l.lastWrite++
	if cap(l.buffer) > bufferKeepMax {
		l.buffer = nil
	}
	return nil
}

// bufferKeepMax: larger buffers are not reused.
const bufferKeepMax = 1 << 20

// prepareSpare creates the file for the next segment when the tail is half full, so that the log
// can continue even if there are no descriptors or disk space left later. Errors are ignored here:
// rotate tries again and reports them.
func (l *Log) prepareSpare() {
	if l.spare != nil || l.noSpare || l.offset < l.tail.size/2 {
		return
	}
	var err error
	l.spare, err = makeFile(filepath.Join(l.dir, spareName), l.segmentSize, l.step)
	l.noSpare = err != nil && !OutOfDescriptors(err) // without descriptors, try again soon
}

// MakeRoom reserves space for the entries that replace a suffix, or returns ErrFull. Call it before
// the suffix is deleted: if the append failed afterwards, the log would be shorter than raft assumes.
func (l *Log) MakeRoom() error {
	if l.spare != nil || l.tail.size-l.offset >= l.segmentSize/2 { // twice what a leader sends at once
		return nil
	}
	file, err := makeFile(filepath.Join(l.dir, spareName), l.segmentSize, l.step)
	if err != nil {
		return orFull(err)
	}
	l.spare = file
	return nil
}

// ErrFull: there is no space for the next segment. Nothing was changed, and the log can go on once
// there is.
var ErrFull = errors.New("no space for the next part of the log")

// orFull returns ErrFull in place of an error that means a full disk.
func orFull(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}

// rotate creates the next segment, then ends the tail with a record that says so. If a crash comes
// in between, Open finds an empty segment after a tail that does not end, and removes it. If the
// tail ends and the next segment is missing, that was lost.
func (l *Log) rotate(need int64) error {
	size := max(l.segmentSize, segmentHeader+need+sealSize)
	number := l.tail.number + 1
	file := l.spare
	if file == nil || size > l.segmentSize {
		var err error
		if file, err = makeFile(filepath.Join(l.dir, segmentName(number)+temporary), size, l.step); err != nil {
			return orFull(err)
		}
	} else {
		l.spare = nil
	}
	next, err := publishSegment(file, l.directory, segment{number: number, firstWrite: l.lastWrite + 2, size: size}, l.mark, l.step)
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
	l.tail, l.offset, l.noSpare = next, segmentHeader, false
	l.segments = append(l.segments, next)
	return l.keepOpen(left)
}

// OutOfDescriptors tells whether an error means that the process or the system has too many open
// files. That is temporary.
func OutOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
