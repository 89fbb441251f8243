package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/filesys"
)

// Segment header layout, little-endian:
//
//	 0 "lockdlog"
//	 8 u32 CRC-32C of the rest of the header
//	12 u32 api.FormatVersion
//	16 u64 segment number, from 1
//	24 u64 sequence number of the first write
//	32 owner, 16 bytes
//	48 u64 file size at creation; a shorter file has been truncated
//	56 zeros
const (
	segmentHeader = 64
	segmentMagic  = "lockdlog"
	segmentSuffix = ".log"
	temporary     = ".tmp"
	// spareName is the name of the next segment's file. One left by a crash is overwritten.
	spareName = "spare" + temporary
	// segmentSizeMax limits how much Open reads if the size in a header is corrupt.
	segmentSizeMax = 256 << 20
)

// An Owner is the instance ID of the data directory that a log belongs to.
type Owner [16]byte

// A segment is one file of the log.
type segment struct {
	file       *os.File // nil while closed
	number     uint64
	firstWrite uint64 // sequence number of the first write
	seed       uint32 // initial value for record checksums
	size       int64
}

func segmentName(number uint64) string { return fmt.Sprintf("%016x%s", number, segmentSuffix) }

func encodeHeader(owner Owner, number, first uint64, size int64) []byte {
	header := make([]byte, segmentHeader)
	copy(header, segmentMagic)
	binary.LittleEndian.PutUint32(header[12:], api.FormatVersion)
	binary.LittleEndian.PutUint64(header[16:], number)
	binary.LittleEndian.PutUint64(header[24:], first)
	copy(header[32:], owner[:])
	binary.LittleEndian.PutUint64(header[48:], uint64(size))
	binary.LittleEndian.PutUint32(header[8:], crc32.Checksum(header[12:], castagnoli))
	return header
}

// open opens the file of a closed segment.
func (s *segment) open(dir string, flag int) (err error) {
	s.file, err = os.OpenFile(filepath.Join(dir, segmentName(s.number)), flag, 0)
	if err != nil {
		s.file = nil
	}
	return err
}

func (s *segment) close() (err error) {
	if s.file != nil {
		err = s.file.Close()
		s.file = nil
	}
	return err
}

// createFile creates a segment's file under a temporary name.
func createFile(path string, size int64, at step) (_ *os.File, err error) {
	if err := at.do("make"); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	err = at.do("allocate")
	if err == nil {
		err = filesys.Allocate(file, size)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("allocate a segment: %w", err), file.Close(), os.Remove(path))
	}
	return file, nil
}

// publishSegment turns a zero-filled file into an empty segment, which takes ownership of the file.
// After a crash, the segment is either complete or absent. directory is the log's open directory.
func publishSegment(file, directory *os.File, s segment, owner Owner, at step) (_ *segment, err error) {
	header := encodeHeader(owner, s.number, s.firstWrite, s.size)
	for _, do := range []struct {
		name string
		run  func() error
	}{
		{"header", func() error { _, err := file.WriteAt(header, 0); return err }},
		{"flush", file.Sync},
		{"rename", func() error {
			return os.Rename(file.Name(), filepath.Join(directory.Name(), segmentName(s.number)))
		}},
		{"flush directory", func() error { return syncDirectory(directory) }},
	} {
		err := at.do(do.name)
		if err == nil {
			err = do.run()
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("create %s: %w", segmentName(s.number), err), file.Close())
		}
	}
	s.file, s.seed = file, checksumSeed(header)
	return &s, nil
}

// readSegment reads and verifies the header of a segment, which must have the given owner. The
// returned segment is closed.
func readSegment(dir string, owner Owner, number uint64) (*segment, error) {
	name := segmentName(number)
	file, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, damagedf("%s is not a regular file", name)
	}
	header := make([]byte, segmentHeader)
	if _, err := file.ReadAt(header, 0); errors.Is(err, io.EOF) {
		return nil, damagedf("%s has no header", name)
	} else if err != nil {
		return nil, err
	}
	if string(header[:8]) != segmentMagic ||
		binary.LittleEndian.Uint32(header[8:]) != crc32.Checksum(header[12:], castagnoli) {
		return nil, damagedf("%s has no valid header", name)
	}
	if err := api.CheckFormat(uint64(binary.LittleEndian.Uint32(header[12:]))); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if !bytes.Equal(header[32:48], owner[:]) {
		return nil, fmt.Errorf("%s belongs to another data directory (instance %x, want %x)", name, header[32:48], owner[:])
	}
	if n := binary.LittleEndian.Uint64(header[16:]); n != number {
		return nil, damagedf("%s has the header of %s", name, segmentName(n))
	}
	size := binary.LittleEndian.Uint64(header[48:])
	if size < segmentHeader || size > segmentSizeMax || uint64(info.Size()) < size {
		return nil, damagedf("%s has %d bytes, want %d", name, info.Size(), size)
	}
	return &segment{
		number: number, firstWrite: binary.LittleEndian.Uint64(header[24:]), seed: checksumSeed(header), size: int64(size),
	}, nil
}

// checksumSeed returns the initial value for a segment's record checksums. It differs between
// segments, so a record from one segment is never valid in another.
func checksumSeed(header []byte) uint32 { return crc32.Checksum(header, castagnoli) }

// unlink removes a segment's file.
func unlink(dir string, number uint64) error {
	err := os.Remove(filepath.Join(dir, segmentName(number)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// SyncDir fsyncs dir, which makes its entries durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return syncDirectory(d)
}

func syncDirectory(directory *os.File) error {
	if runtime.GOOS == "windows" {
		return nil // Windows cannot fsync a directory
	}
	return directory.Sync()
}

// A step is a hook that runs before each step of a write, so that tests can simulate a crash there.
// A nil step does nothing.
type step func(name string) error

func (s step) do(name string) error {
	if s == nil {
		return nil
	}
	return s(name)
}
