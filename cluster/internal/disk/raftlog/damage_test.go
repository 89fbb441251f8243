package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// A writtenLog holds a log's files, and the entries acknowledged before and after its last write.
type writtenLog struct {
	files  map[string][]byte
	before []*raft.Log
	after  []*raft.Log
	tail   string // name of the file with the last write
	from   int64  // offset of that write
	to     int64
}

// writeLog creates a log of several segments whose last write has three entries.
func writeLog(t testing.TB) writtenLog {
	t.Helper()
	dir := testDir(t)
	l := mustOpen(t, dir)
	for i := uint64(1); i <= 60; i += 2 {
		mustStore(t, l, testEntries(i, i+1, 1)...)
	}
	require.NoError(t, l.DeleteRange(58, 60))
	mustStore(t, l, testEntries(58, 58, 2)...)
	w := writtenLog{files: map[string][]byte{}}
	w.before = append(testEntries(1, 57, 1), testEntries(58, 58, 2)...)
	w.before = append(w.before, testEntries(59, 59, 2)...)
	w.after = append(append([]*raft.Log{}, w.before...), testEntries(60, 62, 2)...)
	mustStore(t, l, testEntries(59, 59, 2)...)
	w.from, w.tail = l.offset, segmentName(l.tail.number)
	mustStore(t, l, testEntries(60, 62, 2)...)
	w.to = l.offset
	if w.tail != segmentName(l.tail.number) || l.tail.number < 3 {
		t.Fatal("the last write must not begin a segment, and there must be three")
	}
	l.Close()
	for _, path := range segmentFiles(t, dir) {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		w.files[filepath.Base(path)] = data
	}
	return w
}

// put writes the files to a directory, replacing one of them with data, or omitting it if data is
// nil.
func (w writtenLog) put(t testing.TB, dir, name string, data []byte) {
	t.Helper()
	wanted := maps.Clone(w.files)
	if _, ok := wanted[name]; ok {
		wanted[name] = data
	}
	require.NoError(t, os.MkdirAll(dir, 0o700))
	present, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, entry := range present { // reading is cheaper than creating every file again
		file, path := entry.Name(), filepath.Join(dir, entry.Name())
		if content, err := os.ReadFile(path); err == nil && wanted[file] != nil && bytes.Equal(content, wanted[file]) {
			delete(wanted, file)
		} else {
			require.NoError(t, os.RemoveAll(path))
		}
	}
	for file, content := range wanted {
		if content != nil {
			require.NoError(t, os.WriteFile(filepath.Join(dir, file), content, 0o600))
		}
	}
}

// wantEither opens the log, which must match its state either before or after the last write, and
// must accept further entries.
func (w writtenLog) wantEither(t testing.TB, dir, what string) {
	t.Helper()
	l, err := open(dir, testMark, testSize, nil)
	if err != nil {
		t.Fatalf("%s: got %v; want no error", what, err)
	}
	defer l.Close()
	got, err := content(l)
	if err != nil {
		t.Fatalf("%s: got %v; want no error", what, err)
	}
	want := w.before
	if len(got) > len(want) {
		want = w.after
	}
	if !same(got, want) {
		t.Fatalf("%s: %d entries, want %d or %d", what, len(got), len(w.before), len(w.after))
	}
	more := testEntries(uint64(len(want))+1, uint64(len(want))+1, 3)
	mustStore(t, l, more...)
	l.Close()
	again, err := open(dir, testMark, testSize, nil)
	if err != nil {
		t.Fatalf("%s, and one more entry: %v", what, err)
	}
	defer again.Close()
	wantContent(t, again, append(append([]*raft.Log{}, want...), more...))
}

// A process that dies during a write leaves a prefix of it.
func TestTornWriteIsDropped(t *testing.T) {
	t.Parallel()
	w, dir := writeLog(t), filepath.Join(t.TempDir(), "log")
	for cut := w.from; cut <= w.to; cut += 3 {
		data := bytes.Clone(w.files[w.tail])
		clear(data[cut:w.to])
		w.put(t, dir, w.tail, data)
		w.wantEither(t, dir, fmt.Sprintf("cut at %d of %d to %d", cut, w.from, w.to))
	}
}

// A power failure during a write leaves an arbitrary subset of its sectors. Sectors are 32 bytes
// here, so that there are many.
func TestTornSectorsAreDropped(t *testing.T) {
	t.Parallel()
	const sector = 32
	w, dir := writeLog(t), filepath.Join(t.TempDir(), "log")
	rng := rand.New(rand.NewPCG(1, 2))
	for n := range 120 {
		data := bytes.Clone(w.files[w.tail])
		for at := w.from / sector * sector; at < w.to; at += sector {
			if rng.IntN(2) == 0 {
				clear(data[max(at, w.from):min(at+sector, w.to)])
			}
		}
		w.put(t, dir, w.tail, data)
		w.wantEither(t, dir, fmt.Sprintf("pattern %d", n))
	}
}

// The remains of a torn write must not be read as entries when the log grows again.
func TestTornWriteLeavesNothing(t *testing.T) {
	dir := testDir(t)
	l := mustOpen(t, dir)
	mustStore(t, l, testEntries(1, 3, 1)...)
	from := l.offset
	mustStore(t, l, testEntries(4, 6, 1)...)
	tear := l.tail.file
	if _, err := tear.WriteAt(make([]byte, recordHeader), from); err != nil { // damages entry 4; 5 and 6 are intact
		t.Fatal(err)
	}
	l.Close()
	l = mustOpen(t, dir)
	wantContent(t, l, testEntries(1, 3, 1))
	mustStore(t, l, testEntries(4, 4, 1)...) // as long as the damaged one
	l.Close()
	wantContent(t, mustOpen(t, dir), testEntries(1, 4, 1))
}

// If any byte is corrupt, either the log is rejected, or the byte is in the last write and all
// earlier writes are intact.
func TestDamageIsAnError(t *testing.T) {
	t.Parallel()
	w, dir := writeLog(t), filepath.Join(t.TempDir(), "log")
	rng := rand.New(rand.NewPCG(3, 4))
	refused := 0
	for name, content := range w.files {
		end := usedSize(content)
		for at := range end {
			stride := kit.Size[int64](7, 37)
			if name == w.tail && at >= w.from {
				stride = kit.Size[int64](1, 7)
			}
			if at%stride != 0 {
				continue
			}
			data := bytes.Clone(content)
			data[at] ^= 1 << rng.IntN(8)
			w.put(t, dir, name, data)
			l, err := open(dir, testMark, testSize, nil)
			if err != nil {
				refused++
				continue
			}
			l.Close()
			if name != w.tail || at < w.from {
				t.Fatalf("%s at %d (the last write is in %s at %d): a flipped bit went unseen", name, at, w.tail, w.from)
			}
			w.put(t, dir, name, data)
			w.wantEither(t, dir, fmt.Sprintf("a bit flipped at %d of %s", at, name))
		}
	}
	if refused == 0 {
		t.Fatal("nothing was refused")
	}
}

func TestDamageOfFiles(t *testing.T) {
	w, dir := writeLog(t), filepath.Join(t.TempDir(), "log")
	first := segmentName(1)
	for name, content := range w.files {
		for what, data := range map[string][]byte{
			"lost": nil, "empty": {}, "cut in half": content[:len(content)/2], "zeros": make([]byte, len(content)),
			"another segment": w.files[segmentName(2)],
		} {
			if bytes.Equal(data, content) || name == first && data == nil {
				continue
			}
			w.put(t, dir, name, data)
			// If a segment in the middle is missing, the earlier ones look like a deleted prefix.
			// The log must then at least not appear to begin earlier than it did.
			before := readAll(t, dir)
			l, err := open(dir, testMark, testSize, nil)
			if !maps.EqualFunc(before, readAll(t, dir), bytes.Equal) {
				t.Fatalf("%s %s: changed", name, what)
			}
			if err == nil {
				begin, _ := l.FirstIndex()
				l.Close()
				if name == w.tail || data != nil || begin == 1 {
					t.Fatalf("%s %s: went unseen", name, what)
				}
				continue
			}
			if data != nil && !errors.Is(err, ErrDamaged) {
				t.Fatalf("%s %s: got %v; want ErrDamaged", name, what, err)
			}
		}
	}
	w.put(t, dir, "", nil)
	for _, path := range segmentFiles(t, dir) {
		os.Remove(path)
	}
	_, err := open(dir, testMark, testSize, nil)
	require.ErrorIs(t, err, ErrDamaged)
}

func readAll(t testing.TB, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	for _, path := range segmentFiles(t, dir) {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		files[path] = data
	}
	return files
}

// Removed segments that reappear after a power failure are harmless, and the next deletion removes
// them.
func TestRemovedSegmentsThatReappear(t *testing.T) {
	dir := testDir(t)
	l := mustOpen(t, dir)
	for i := uint64(1); i <= 200; i++ {
		mustStore(t, l, testEntries(i, i, 1)...)
	}
	first := segmentFiles(t, dir)[0]
	data, err := os.ReadFile(first)
	require.NoError(t, err)
	require.NoError(t, l.DeleteRange(1, 150))
	l.Close()
	require.NoError(t, os.WriteFile(first, data, 0o600))
	l = mustOpen(t, dir)
	if begin, _ := l.FirstIndex(); begin < 50 {
		t.Fatal("begins with", begin)
	}
	require.NoError(t, l.DeleteRange(0, 190))
	wantContent(t, l, testEntries(191, 200, 1))
	if _, err := os.Lstat(first); !errors.Is(err, fs.ErrNotExist) {
		t.Fatal("it is there still:", err)
	}
}

// GetLog detects corruption that occurs while the log is open.
func TestReadDetectsDamage(t *testing.T) {
	dir := testDir(t)
	l := mustOpen(t, dir)
	mustStore(t, l, testEntries(1, 3, 1)...)
	p := l.locations[1]
	_, err := p.segment.file.WriteAt([]byte{0xff}, int64(p.offset)+recordHeader+2)
	require.NoError(t, err)
	require.ErrorIs(t, l.GetLog(2, new(raft.Log)), ErrDamaged)
	require.NoError(t, l.GetLog(3, new(raft.Log)))
}

var errCrash = errors.New("crash")

// A crash before any step of a rotation or of Create loses no acknowledged entry, and the log
// remains usable.
func TestCrashAtEveryStepOfRotation(t *testing.T) {
	t.Parallel()
	for steps := 1; ; steps++ {
		dir := testDir(t)
		l := mustOpen(t, dir)
		left := steps
		var entries []*raft.Log
		var failed error
		for i := uint64(1); failed == nil && i < 40; i++ {
			next := testEntries(i, i, 1)
			if i == 12 { // shortly before the next rotation
				l.step = func(string) error {
					left--
					if left <= 0 { // all later steps fail too
						return errCrash
					}
					return nil
				}
			}
			failed = l.StoreLogs(next)
			if failed == nil {
				entries = append(entries, next...)
			}
		}
		if failed == nil {
			if steps < 20 {
				t.Fatal("the steps are gone")
			}
			return
		}
		if !errors.Is(failed, errCrash) {
			t.Fatalf("got %v; want errCrash", failed)
		}
		l.step = nil
		if err := l.StoreLogs(testEntries(uint64(len(entries))+1, uint64(len(entries))+1, 1)); !errors.Is(err, errCrash) {
			t.Fatal("appended after a write that failed:", err)
		}
		l.Close()
		l = mustOpen(t, dir)
		wantContent(t, l, entries)
		for i := uint64(len(entries)) + 1; i < 60; i++ {
			mustStore(t, l, testEntries(i, i, 1)...)
		}
		l.Close()
		wantContent(t, mustOpen(t, dir), testEntries(1, 59, 1))
	}
}

// A process dies between writing a segment's seal and fsyncing it. The next process continues in
// the new segment, and then the power fails.
func TestSealIsDurable(t *testing.T) {
	dir := testDir(t)
	l := mustOpen(t, dir)
	mustStore(t, l, testEntries(1, 3, 1)...)
	path := filepath.Join(dir, segmentName(1))
	disk, err := os.ReadFile(path)
	require.NoError(t, err)
	spare, err := createFile(filepath.Join(dir, spareName), testSize, nil)
	require.NoError(t, err)
	next, err := publishSegment(spare, l.directory, segment{number: 2, firstWrite: l.lastWrite + 2, size: testSize},
		testMark, nil)
	require.NoError(t, err)
	next.file.Close()
	seal := appendRecord(nil, l.tail.seed, l.offset, recordHead{write: l.lastWrite + 1, kind: kindSeal, flags: flagLast})
	if _, err := l.tail.file.WriteAt(seal, l.offset); err != nil {
		t.Fatal(err)
	}
	l.Close()

	l, err = open(dir, testMark, testSize, func(name string) error {
		if name == "flush "+segmentName(1) {
			disk, err = os.ReadFile(path)
		}
		return err
	})
	require.NoError(t, err)
	mustStore(t, l, testEntries(4, 5, 1)...)
	l.Close()
	require.NoError(t, os.WriteFile(path, disk, 0o600))
	wantContent(t, mustOpen(t, dir), testEntries(1, 5, 1))
}

func TestCrashAtEveryStepOfCreation(t *testing.T) {
	for steps := 1; ; steps++ {
		dir, left := filepath.Join(t.TempDir(), "log"), steps
		err := create(dir, testMark, testSize, func(string) error {
			left--
			if left == 0 {
				return errCrash
			}
			return nil
		})
		if err == nil {
			if steps < 5 {
				t.Fatal("the steps are gone")
			}
			return
		}
		if _, err := os.Lstat(dir); err == nil {
			t.Fatal("published a part")
		}
		require.NoError(t, create(dir, testMark, testSize, nil))
		mustOpen(t, dir)
	}
}

// Raft appends from one goroutine. Concurrent appends would be a bug.
func TestTwoAppendersAreRefused(t *testing.T) {
	l := mustOpen(t, testDir(t))
	inside, leave := make(chan struct{}), make(chan struct{})
	l.step = func(string) error { close(inside); <-leave; return nil }
	done := make(chan error, 1)
	go func() { done <- l.StoreLogs(testEntries(1, 1, 1)) }()
	<-inside
	if err := l.StoreLogs(testEntries(1, 1, 2)); err == nil {
		t.Fatal("two appended at once")
	}
	close(leave)
	require.NoError(t, <-done)
	wantContent(t, l, testEntries(1, 1, 1))
}

func FuzzReplay(f *testing.F) {
	w := writeLog(f)
	f.Add(w.files[segmentName(1)])
	f.Add(w.files[w.tail])
	f.Add([]byte(segmentMagic))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > segmentHeader { // make the header's checksum valid
			copy(data, encodeHeader(testMark, 1, 1, int64(len(data))))
		}
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, segmentName(1)), data, 0o600))
		s, err := readSegment(dir, testMark, 1)
		if err != nil {
			return
		}
		l := &Log{segments: []*segment{s}}
		defer l.Close()
		r := recovery{log: l}
		if _, err := r.replay(s); err != nil {
			return
		}
		if _, err := content(l); err != nil {
			t.Fatal("replayed, and does not read:", err)
		}
	})
}
