//go:build linux || darwin

package local

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/filesys"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

// A log file starts with a snapshot of the state before its first record. It is preallocated, so
// that a full disk is detected at creation rather than by a process that has mapped it. It is
// written only with write(2).
//
//	0   8  position at which its records end, once it has a successor
//	8   8  position at which the successor starts: earlier, because the two overlap
//	16  8  size of the snapshot
//	24  4  number of session owners
//	28  4  checksum of the session owners
//	32     snapshot, owners (session u64, writer u64), records (tail.go) aligned to 8
const (
	logHeader = 32
	ownerSize = 16
	// logSize is the minimum space for records: about 70,000 commands. A larger state gets as much
	// space as its snapshot, so that snapshots cost less than the commands.
	logSize = 8 << 20
)

// sessionOwners maps each session to the process that uses it. It may include ended sessions.
type sessionOwners map[api.SessionID]writer

type logFile struct {
	start   uint64 // position of the first record
	records uint64 // offset of the first record
	data    []byte // mapped read-only
	file    *os.File
}

func logPath(dir string, start uint64) string {
	return filepath.Join(dir, fmt.Sprintf("log.%d", start))
}

// createLog creates a log that starts at a position with the given state. It takes effect once it
// has its final name.
func createLog(path string, start uint64, v *fsm.View, h sessionOwners) (l *logFile, err error) {
	_ = os.Remove(path) // may be left over from a dead process, and owned by another user
	file, err := createShared(path)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = os.Remove(path)
			err = errors.Join(err, file.Close())
		}
	}()
	w := bufio.NewWriterSize(io.NewOffsetWriter(file, logHeader), 1<<20)
	size, err := v.WriteTo(w)
	if err != nil {
		return nil, err
	}
	var b []byte
	for id, w := range h {
		b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(id)), uint64(w))
	}
	sum := crc32.Checksum(b, castagnoli)
	_, _ = w.Write(b) // Flush returns the error
	if err := w.Flush(); err != nil {
		return nil, err
	}
	records := align(logHeader + uint64(size) + uint64(len(b)))
	if err := filesys.Reserve(file, int64(records+max(logSize, records))); err != nil {
		return nil, err
	}
	b = make([]byte, 16, logHeader)
	b = binary.LittleEndian.AppendUint64(b, uint64(size))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(h)))
	b = binary.LittleEndian.AppendUint32(b, sum)
	if _, err := file.WriteAt(b, 0); err != nil {
		return nil, err
	}
	return mapLog(file, start)
}

func openLog(dir string, start uint64) (*logFile, error) {
	file, err := openShared(logPath(dir, start), 0)
	if err != nil {
		return nil, err
	}
	l, err := mapLog(file, start)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return l, nil
}

func mapLog(file *os.File, start uint64) (*logFile, error) {
	l := &logFile{start: start, file: file}
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() < logHeader {
		return nil, fmt.Errorf("%w (%s is too short)", errDamaged, file.Name())
	}
	if l.data, err = unix.Mmap(int(file.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED); err != nil {
		return nil, err
	}
	size := min(l.long(16), uint64(len(l.data))) // clamp a corrupt size so that the sum cannot overflow
	l.records = align(logHeader + size + ownerSize*l.ownerCount())
	if l.records > uint64(len(l.data)) {
		return nil, errors.Join(fmt.Errorf("%w (%s is too short)", errDamaged, file.Name()), unix.Munmap(l.data))
	}
	return l, nil
}

func (l *logFile) close() {
	_ = unix.Munmap(l.data)
	_ = l.file.Close()
}

// readFault is deferred by code that reads a log. It turns the fault from a truncated file into an
// error instead of a crash. before is the result of debug.SetPanicOnFault(true).
func readFault(before bool, err *error) {
	debug.SetPanicOnFault(before)
	switch fault := recover().(type) {
	case nil:
	case interface{ Addr() uintptr }:
		*err = errDamaged
	default:
		panic(fault)
	}
}

func (l *logFile) long(at uint64) uint64 { return binary.LittleEndian.Uint64(l.data[at:]) }

// ended returns where the records end and where the next log starts. It is valid once this log is
// no longer current.
func (l *logFile) ended() (end, next uint64) { return l.long(0), l.long(8) }

// ownerCount returns the number of session owners.
func (l *logFile) ownerCount() uint64 { return l.long(24) & math.MaxUint32 }

// snapshot returns the state before the first record.
func (l *logFile) snapshot() (*fsm.State, sessionOwners, error) {
	at := logHeader + l.long(16)
	state, err := fsmbug.Restore(bytes.NewReader(l.data[logHeader:at]))
	if errors.Is(err, fsmbug.Err) {
		return nil, nil, err
	}
	if errors.Is(err, api.ErrLevel) {
		return nil, nil, fmt.Errorf("%w: a newer program has raised the feature level of %s: upgrade this one: %w",
			backend.ErrInvalid, filepath.Dir(l.file.Name()), api.ErrLevel)
	}
	if err != nil || crc32.Checksum(l.data[at:at+ownerSize*l.ownerCount()], castagnoli) != uint32(l.long(24)>>32) {
		return nil, nil, errors.Join(fmt.Errorf("%w (%s)", errDamaged, l.file.Name()), err)
	}
	h := make(sessionOwners)
	for range l.ownerCount() {
		h[api.SessionID(l.long(at))] = writer(l.long(at + 8))
		at += ownerSize
	}
	return state, h, nil
}

// verify restores the snapshot of a log that this process has just created.
func (l *logFile) verify() (err error) {
	defer readFault(debug.SetPanicOnFault(true), &err)
	return fsmbug.Verify(bytes.NewReader(l.data[logHeader : logHeader+l.long(16)]))
}

// from returns the bytes starting at a position.
func (l *logFile) from(position uint64) []byte { return l.data[l.records+position-l.start:] }

// end is the position at which the log is full.
func (l *logFile) end() uint64 { return l.start + uint64(len(l.data)) - l.records }

func (l *logFile) write(position uint64, records []byte) error {
	_, err := l.file.WriteAt(records, int64(l.records+position-l.start))
	return err
}

// finish records this log's successor. That takes effect once the control file agrees.
func (l *logFile) finish(end, next uint64) error {
	_, err := l.file.WriteAt(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, end), next), 0)
	return err
}

// removeLogs removes the logs before a position, including those left over or half written by dead
// processes. A process that is still reading one has it open, and one that is still writing one
// will fail to install it.
func removeLogs(dir string, before uint64) {
	entries, _ := os.ReadDir(dir) // the next call removes what this one misses
	for _, e := range entries {
		for _, names := range [...]string{"log.%d", "next.%d."} {
			var start uint64
			if n, _ := fmt.Sscanf(e.Name(), names, &start); n == 1 && start < before {
				_ = os.Remove(filepath.Join(dir, e.Name()))
			}
		}
	}
}

// noRoom wraps an error from creating a log.
func noRoom(dir string, err error) error {
	if errors.Is(err, fsmbug.Err) {
		return fmt.Errorf("%s cannot start its next log: %w (report this, and install a fixed build; or stop every "+
			"process that uses the directory, and move it aside)", dir, err)
	}
	if filesys.IsFull(err) {
		return fmt.Errorf("%s needs %d MiB of free space for its next log: %w", dir, logSize>>20, err)
	}
	return fmt.Errorf("%s cannot create its next log: %w", dir, err)
}
