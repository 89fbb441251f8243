package raftlog

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// Records that are intact and at the right offset, but out of sequence, are also corruption. A
// faulty disk or a restored copy can contain them, with valid checksums.

// Writes and entries are numbered without gaps.
func TestWritesAreNumbered(t *testing.T) {
	w, dir := writeLog(t), filepath.Join(t.TempDir(), "log")
	for what, change := range map[string]func(*recordHead){
		"a write is missing": func(h *recordHead) { h.write++ }, "a write comes again": func(h *recordHead) { h.write-- },
		"an entry is missing": func(h *recordHead) { h.index++ },
	} {
		data := bytes.Clone(w.files[w.tail])
		seed := checksumSeed(data[:segmentHeader])
		for at := w.from; at < w.to; {
			h, payload, err := readRecord(data[at:], seed, at)
			require.NoError(t, err)
			change(&h)
			at += int64(copy(data[at:], appendRecord(nil, seed, at, h, bytes.Clone(payload))))
		}
		w.put(t, dir, w.tail, data)
		if l, err := open(dir, testMark, testSize, nil); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: got %v, %v; want ErrDamaged", what, l, err)
		}
	}
}

// A segment begins with the write that follows the last one of the previous segment, even if it has
// no writes yet.
func TestSegmentsFollowEachOther(t *testing.T) {
	w, dir := writeLog(t), filepath.Join(t.TempDir(), "log")
	w.put(t, dir, "", nil)
	l := mustOpen(t, dir)
	s := l.tail
	l.Close()
	for _, c := range []struct {
		first uint64
		fine  bool
	}{{s.firstWrite, true}, {s.firstWrite + 1, false}, {s.firstWrite - 1, false}} {
		data := make([]byte, s.size)
		copy(data, encodeHeader(testMark, s.number, c.first, s.size))
		w.put(t, dir, w.tail, data)
		l, err := open(dir, testMark, testSize, nil)
		if err == nil {
			l.Close()
		}
		if c.fine && err != nil || !c.fine && !errors.Is(err, ErrDamaged) {
			t.Errorf("it begins with write %d, %d is next: %v", c.first, s.firstWrite, err)
		}
	}
}

// GetLog never returns the wrong entry, even if the in-memory index is wrong.
func TestReadDetectsTheWrongEntry(t *testing.T) {
	l := mustOpen(t, testDir(t))
	mustStore(t, l, testEntries(1, 7, 1)...)
	mustStore(t, l, testEntries(8, 8, 1)...)
	l.locations[0], l.locations[7] = l.locations[7], l.locations[0] // entries of the same size
	require.ErrorIs(t, l.GetLog(1, new(raft.Log)), ErrDamaged)
	require.NoError(t, l.GetLog(2, new(raft.Log)))
}

// A record whose extensions are longer than its payload is invalid.
func TestExtensionsArePartOfThePayload(t *testing.T) {
	for extensions, fine := range map[uint32]bool{0: true, 7: true, 8: false, 1 << 31: false} {
		h := recordHead{index: 1, term: 1, write: 1, kind: kindEntry, flags: flagLast, extensions: extensions}
		_, _, err := readRecord(appendRecord(nil, 1, segmentHeader, h, []byte("payload")), 1, segmentHeader)
		if (err == nil) != fine {
			t.Errorf("%d of 7 bytes: %v", extensions, err)
		}
	}
}
