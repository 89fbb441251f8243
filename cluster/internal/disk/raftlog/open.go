package raftlog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Open opens and verifies the log in dir, which must have the given owner, and discards a torn
// write at its end. It returns fs.ErrNotExist if there is no log. If anything else is corrupt or
// missing, it returns ErrDamaged and changes no entries.
func Open(dir string, owner Owner) (*Log, error) { return open(dir, owner, SegmentSize, nil) }

func open(dir string, owner Owner, size int64, at step) (*Log, error) {
	l := &Log{dir: dir, owner: owner, segmentSize: size, step: at}
	if err := l.load(); err != nil {
		_ = l.closeFiles() // err is the cause to report
		return nil, err
	}
	return l, nil
}

// Read opens the log in dir read-only. If the error is ErrDamaged, the log contains the entries
// that precede the corruption. The caller must close the log even after an error.
func Read(dir string, owner Owner) (*Log, error) {
	l := &Log{dir: dir, owner: owner, readOnly: true}
	return l, l.load()
}

// Exists reports whether dir has a segment, intact or not.
func Exists(dir string) bool {
	_, _, err := listSegments(dir)
	return err == nil
}

// load reads all segments, and repairs the end of the last one.
func (l *Log) load() error {
	numbers, stale, err := listSegments(l.dir)
	if err != nil {
		return err
	}
	l.stale = stale
	if l.directory, err = os.Open(l.dir); err != nil {
		return err
	}
	var damage error
	for _, number := range numbers {
		s, err := readSegment(l.dir, l.owner, number)
		damage = err
		if err != nil {
			break
		}
		l.segments = append(l.segments, s)
	}
	if damage != nil && (!l.readOnly || len(l.segments) == 0) {
		return damage
	}
	r := recovery{log: l}
	err = r.run()
	return cmp.Or(damage, err)
}

// listSegments returns the segment numbers in dir: the newest contiguous run, and any stale ones
// before a gap. Stale segments had been removed, but reappeared after a power failure.
func listSegments(dir string) (run, stale []uint64, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, nil, err
	}
	var numbers []uint64
	for _, entry := range entries {
		name := entry.Name()
		number, err := strconv.ParseUint(strings.TrimSuffix(name, segmentSuffix), 16, 64)
		if err == nil && name == segmentName(number) {
			numbers = append(numbers, number)
		}
	}
	if len(numbers) == 0 {
		return nil, nil, damagedf("%s has no segment", filepath.Base(dir))
	}
	slices.Sort(numbers)
	from := len(numbers) - 1
	for from > 0 && numbers[from-1] == numbers[from]-1 {
		from--
	}
	return numbers[from:], numbers[:from], nil
}

// A recovery rebuilds the index of the log from the segments.
type recovery struct {
	log  *Log
	data []byte // contents of the current segment
	// lastOffset is the offset of the tail's last write, or 0 if it has none.
	lastOffset int64
}

func (r *recovery) run() error {
	l := r.log
	l.lastWrite = l.segments[0].firstWrite - 1
	for i, s := range l.segments {
		if s.firstWrite != l.lastWrite+1 {
			return damagedf("%s begins with write %d, want %d", segmentName(s.number), s.firstWrite, l.lastWrite+1)
		}
		sealed, err := r.replay(s)
		if err != nil {
			return err
		}
		rest := l.segments[i+1:]
		switch {
		case sealed && len(rest) == 0:
			return damagedf("%s continues in %s, which is missing", segmentName(s.number), segmentName(s.number+1))
		case sealed:
			if len(rest) == 1 { // the next segment might be new, and this one's seal the last write
				err = r.syncLast(s)
			}
			if err = errors.Join(err, s.close()); err != nil {
				return err
			}
			continue
		case len(rest) > 0:
			if err := r.removeUnused(s, rest); err != nil {
				return err
			}
		}
		l.segments = l.segments[:i+1]
		return r.repairTail(s)
	}
	return nil
}

// replay reads a segment's writes up to its seal or the first torn write. sealed reports whether
// the log continues in the next segment.
func (r *recovery) replay(s *segment) (sealed bool, err error) {
	if r.data, err = r.read(s, r.data); err != nil {
		return false, err
	}
	l := r.log
	l.tail = s
	l.offset = segmentHeader
	r.lastOffset = 0
	var write []location // records of the current, still incomplete write
	var heads []recordHead
	for at := l.offset; ; {
		h, _, err := readRecord(r.data[at:], s.seed, at)
		if err != nil {
			return false, r.checkTorn(s)
		}
		if h.write != l.lastWrite+1 {
			return false, damagedf("%s has write %d at offset %d, want %d", segmentName(s.number), h.write, at, l.lastWrite+1)
		}
		heads = append(heads, h)
		write = append(write, location{s, uint32(at), h.size})
		at += int64(recordSize(int(h.size)))
		if h.flags&flagLast == 0 {
			continue
		}
		l.lastWrite++
		r.lastOffset, l.offset = l.offset, at
		if h.kind == kindSeal {
			return true, nil
		}
		if err := r.apply(heads, write); err != nil {
			return false, err
		}
		heads, write = heads[:0], write[:0]
	}
}

// read reads a whole segment into buf, growing it if necessary, and leaves the segment open.
func (r *recovery) read(s *segment, buf []byte) ([]byte, error) {
	access := os.O_RDWR
	if r.log.readOnly {
		access = os.O_RDONLY
	}
	if err := s.open(r.log.dir, access); err != nil {
		return nil, err
	}
	data := slices.Grow(buf[:0], int(s.size))[:s.size]
	if _, err := s.file.ReadAt(data, 0); err != nil {
		return nil, fmt.Errorf("%s: %w", segmentName(s.number), err)
	}
	return data, nil
}

// apply adds the records of one write to the index.
func (r *recovery) apply(heads []recordHead, locations []location) error {
	l := r.log
	for i, h := range heads {
		// An entry with an index below the first replaces the whole log. The entries that preceded
		// it when it was written were in segments that have since been removed.
		if h.flags&flagReset != 0 || h.index < l.first {
			l.locations = l.locations[:0]
		}
		if len(l.locations) == 0 {
			l.first = h.index
		}
		if h.kind != kindEntry || h.index > l.first+uint64(len(l.locations)) {
			return damagedf("%s has entry %d at offset %d, but the log spans %d to %d",
				segmentName(locations[i].segment.number), h.index, locations[i].offset, l.first, l.lastLocked())
		}
		l.locations = append(l.locations[:h.index-l.first], locations[i]) // replaces deleted entries
	}
	return nil
}

// checkTorn verifies that whatever follows the last complete write in s is at most one torn write,
// which was never acknowledged. A record from a later write proves that the preceding write was
// acknowledged and is corrupt.
func (r *recovery) checkTorn(s *segment) error {
	at := r.log.offset
	for end := usedSize(r.data); at < end; at += recordAlign {
		if h, _, err := readRecord(r.data[at:], s.seed, at); err == nil && h.write > r.log.lastWrite+1 {
			return damagedf("%s has no valid write %d at offset %d, but write %d follows",
				segmentName(s.number), r.log.lastWrite+1, r.log.offset, h.write)
		}
	}
	return nil
}

// removeUnused removes the segment after s, which an interrupted rotation left behind.
func (r *recovery) removeUnused(s *segment, rest []*segment) error {
	next := rest[0]
	if len(rest) > 1 {
		return damagedf("%s is not sealed, but the log continues in %s", segmentName(s.number), segmentName(next.number))
	}
	data, err := r.read(next, nil)
	if err != nil {
		return err
	}
	if usedSize(data) > segmentHeader {
		return damagedf("%s is not sealed, but the log continues in %s", segmentName(s.number), segmentName(next.number))
	}
	if err := next.close(); err != nil || r.log.readOnly {
		return err
	}
	return unlink(r.log.dir, next.number)
}

// repairTail zeroes the torn write and makes the complete ones durable.
func (r *recovery) repairTail(s *segment) error {
	l := r.log
	if l.readOnly {
		return nil
	}
	if end := usedSize(r.data); end > l.offset {
		torn := r.data[l.offset:end]
		clear(torn)
		if _, err := s.file.WriteAt(torn, l.offset); err != nil {
			return err
		}
	}
	if err := r.syncLast(s); err != nil {
		return err
	}
	r.data = nil
	return syncDirectory(l.directory)
}

// syncLast rewrites and fsyncs the last write in s. That write might exist only in the page cache,
// and if its first fsync failed, the kernel might consider the pages clean.
func (r *recovery) syncLast(s *segment) error {
	l := r.log
	if l.readOnly {
		return nil
	}
	if r.lastOffset > 0 {
		if _, err := s.file.WriteAt(r.data[r.lastOffset:l.offset], r.lastOffset); err != nil {
			return err
		}
	}
	if err := l.step.do("flush " + segmentName(s.number)); err != nil {
		return err
	}
	return s.file.Sync()
}

// usedSize returns the length of data without trailing zeros.
func usedSize(data []byte) int64 {
	var zeros [4096]byte
	for len(data) >= len(zeros) && bytes.Equal(data[len(data)-len(zeros):], zeros[:]) {
		data = data[:len(data)-len(zeros)]
	}
	for len(data) > 0 && data[len(data)-1] == 0 {
		data = data[:len(data)-1]
	}
	return int64(len(data))
}
