package boltlog

// The contract that this log shares with raftlog is tested in package storage.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/golden"
)

func testOwner() raftlog.Owner { return raftlog.Owner{1, 15: 2} }

func testEntries(first, last uint64) (entries []*raft.Log) {
	for i := first; i <= last; i++ {
		entries = append(entries, &raft.Log{Index: i, Term: 2, Data: fmt.Append(nil, "entry ", i)})
	}
	return entries
}

// newLog returns a log with the entries 1 to last.
func newLog(t *testing.T, last uint64) (l *Log, dir string) {
	dir = filepath.Join(t.TempDir(), "log")
	require.NoError(t, Create(dir, testOwner()))
	l = mustOpen(t, dir)
	require.NoError(t, l.StoreLogs(testEntries(1, last)))
	return l, dir
}

func mustOpen(t *testing.T, dir string) *Log {
	l, err := Open(dir, testOwner())
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func readFile(t *testing.T, dir string) []byte {
	data, err := os.ReadFile(filepath.Join(dir, fileName))
	require.NoError(t, err)
	return data
}

// writeFile overwrites in place, because ext4 would flush a file that was emptied first.
func writeFile(t *testing.T, dir string, data []byte) {
	file, err := os.OpenFile(filepath.Join(dir, fileName), os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = file.Write(data)
	require.NoError(t, errors.Join(err, file.Truncate(int64(len(data))), file.Close()))
}

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "boltlog", func(w io.Writer) {
		fmt.Fprintln(w, fileName, pageSize)
		fmt.Fprintf(w, "bounds: %x\n", boundsRecord(testOwner(), 1, 2, 3).Data)
		entry := raft.Log{Index: 1, Term: 2, Type: raft.LogBarrier, Data: []byte("data"), Extensions: []byte("ext"),
			AppendedAt: time.Unix(3, 4)}
		fmt.Fprintf(w, "extensions: %x\n", seal(entry, testOwner(), 5).Extensions)
	})
}

// BoltStore finds nothing wrong with any of these logs.
//
//fault:bolt-accepts-replaced-entry
func TestInvalidRecordsAreRejected(t *testing.T) {
	changed := func(change func(*raft.Log)) *raft.Log {
		record := seal(raft.Log{Index: 6, Term: 2}, testOwner(), 2)
		change(record)
		return record
	}
	for name, record := range map[string]*raft.Log{
		"another index":     changed(func(r *raft.Log) { r.Index-- }),
		"another term":      changed(func(r *raft.Log) { r.Term++ }),
		"another type":      changed(func(r *raft.Log) { r.Type++ }),
		"no checksum":       changed(func(r *raft.Log) { r.Extensions = nil }),
		"another directory": seal(raft.Log{Index: 6, Term: 2}, raftlog.Owner{9}, 2),
		"after a gap":       seal(raft.Log{Index: 7, Term: 2}, testOwner(), 2),
		"a replaced end":    seal(raft.Log{Index: 5, Term: 1}, testOwner(), 2),
		"a replaced entry":  seal(raft.Log{Index: 1, Term: 1}, testOwner(), 0),
	} {
		l, dir := newLog(t, 5)
		require.NoError(t, errors.Join(l.store.StoreLog(record), l.Close()))
		_, err := Open(dir, testOwner())
		require.ErrorIs(t, err, raftlog.ErrDamaged, name)
	}
}

// Damage outside the meta pages is either reported, or has no effect on reads and later writes.
func TestRandomDamage(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Log("seed", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	for _, last := range []uint64{1, 20, 100} { // inline, one page, and a tree
		l, dir := newLog(t, last)
		require.NoError(t, l.Close())
		intact := readFile(t, dir)[:l.room.end]
		rejected := 0
		for range kit.Size(300, 30) {
			writeFile(t, dir, damage(rng, intact))
			l, err := Open(dir, testOwner())
			if err != nil {
				require.ErrorIs(t, err, raftlog.ErrDamaged)
				rejected++
				continue
			}
			for _, want := range testEntries(1, last) {
				var got raft.Log
				require.NoError(t, l.GetLog(want.Index, &got))
				require.Equal(t, *want, got)
			}
			require.NoError(t, errors.Join(l.StoreLogs(testEntries(last+1, last+1)), l.DeleteRange(1, 1), l.Close()))
			require.NoError(t, checkPages(filepath.Join(dir, fileName)))
		}
		require.Positive(t, rejected)
	}
}

// damage returns a copy of a file with one random fault.
func damage(rng *rand.Rand, intact []byte) []byte {
	data := bytes.Clone(intact)
	pages := slices.Collect(slices.Chunk(data, pageSize))[metaPages:newestMeta(data).Pages]
	page := pages[rng.IntN(len(pages))]
	switch rng.IntN(20) {
	case 0:
		return data[:rng.IntN(len(data))]
	case 1:
		clear(page)
	case 2:
		copy(page, pages[rng.IntN(len(pages))])
	default:
		page[rng.IntN(pageSize>>rng.IntN(9))] ^= 1 << rng.IntN(8) // a page's structure is at its start
	}
	return data
}

// Any part of a tree is a well-formed tree too, but has only some of the entries.
//
//fault:bolt-ignores-bounds
func TestPartOfTheTreeIsRejected(t *testing.T) {
	l, dir := newLog(t, 500)
	data := readFile(t, dir)[:l.room.end]
	m := newestMeta(data)
	walk := pageWalk{file: l.file, seen: make([]bool, m.Pages)}
	require.NoError(t, errors.Join(walk.checkPage(m.Root, nil, &tree{flags: bucketElement}), l.Close()))
	_, root, _ := bytes.Cut(data[m.Root*pageSize:], []byte("logs"))
	intact := decode[uint64](root)
	for page := uint64(metaPages); page < m.Pages; page++ {
		if !walk.seen[page] {
			continue // a free page can be the root of an older version; see the package's comment
		}
		binary.NativeEndian.PutUint64(root, page)
		writeFile(t, dir, data)
		l, err := Read(dir, testOwner())
		require.NoError(t, l.Close())
		require.Equal(t, page != intact, errors.Is(err, raftlog.ErrDamaged), "page %d", page)
	}
}

// Like a torn write in raftlog, a corrupt meta page costs the last write and nothing else.
func TestCorruptMetaPageLosesTheLastWrite(t *testing.T) {
	var ends []uint64
	for id := range metaPages {
		l, dir := newLog(t, 100)
		require.NoError(t, errors.Join(l.StoreLogs(testEntries(101, 105)), l.Close()))
		data := readFile(t, dir)
		data[id*pageSize+pageHeadSize+metaSummed]++
		writeFile(t, dir, data)
		l = mustOpen(t, dir)
		ends = append(ends, l.last)
		require.NoError(t, errors.Join(l.StoreLogs(testEntries(l.last+1, 110)), l.Close()))
		require.EqualValues(t, 110, mustOpen(t, dir).last)
	}
	require.ElementsMatch(t, []uint64{100, 105}, ends)
}

// checkPages must accept every tree that bbolt builds, including deep ones after large deletions.
func TestLargeLogsStayValid(t *testing.T) {
	t.Parallel()
	l, dir := newLog(t, 0)
	rng := rand.New(rand.NewPCG(1, 2))
	for range kit.Size(30, 4) {
		require.NoError(t, l.StoreLogs(testEntries(l.last+1, l.last+6000)))
		kept := rng.Uint64N(6000) >> rng.IntN(14)
		if rng.IntN(2) == 0 {
			require.NoError(t, l.DeleteRange(l.first, l.last-kept))
		} else {
			require.NoError(t, l.DeleteRange(l.first+kept, l.last))
		}
		reclaimAll(t, l)
		want := []uint64{l.first, l.last}
		require.NoError(t, l.Close())
		l = mustOpen(t, dir)
		require.Equal(t, want, []uint64{l.first, l.last})
	}
}

func TestPanicIsDamage(t *testing.T) {
	l, _ := newLog(t, 1)
	defer l.store.Close()
	require.ErrorIs(t, l.guard(func() error { panic("a test") }), raftlog.ErrDamaged)
	require.ErrorContains(t, l.GetLog(1, new(raft.Log)), "a test")
	require.ErrorContains(t, l.StoreLogs(testEntries(2, 2)), "a test")
	require.ErrorContains(t, l.Close(), "a test")
}

func TestNoWriteFollowsAFailedOne(t *testing.T) {
	l, _ := newLog(t, 1)
	require.ErrorIs(t, l.commit(func() error { return syscall.EIO }), syscall.EIO)
	require.ErrorIs(t, l.Append(testEntries(2, 2)), syscall.EIO)
	require.ErrorIs(t, l.Sync(), syscall.EIO)
	require.ErrorIs(t, l.DeleteRange(1, 1), syscall.EIO)
}

// Readers share the file. A node that they keep out must not advise replacing it.
func TestLockedFileIsNotDamaged(t *testing.T) {
	t.Parallel()
	l, dir := newLog(t, 1)
	require.NoError(t, l.Close())
	for range 2 {
		reader, err := Read(dir, testOwner())
		require.NoError(t, err)
		defer reader.Close()
	}
	_, err := Open(dir, testOwner())
	require.ErrorContains(t, err, "is locked")
	require.NotErrorIs(t, err, raftlog.ErrDamaged)
}
