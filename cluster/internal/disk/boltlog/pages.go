package boltlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io/fs"
	"math"
	"os"
)

// Version 2 of bbolt's format, in the host's byte order. Pages 0 and 1 have a pageHead and a meta.
// Any other has a pageHead, its elements, and then their keys and values without gaps.
const (
	pageSize       = 4096
	metaPages      = 2
	metaMagic      = 0xED0CDAED
	metaVersion    = 2
	metaSummed     = 56 // the bytes of a meta before its checksum
	noFreelist     = math.MaxUint64
	pageHeadSize   = 16
	elementSize    = 16
	bucketHeadSize = 16 // begins with the bucket's root page, or 0 if that follows inline
	branchPage     = 1
	leafPage       = 2
	bucketElement  = 1
)

type (
	meta struct {
		Magic, Version, PageSize, _                     uint32
		Root, _, Freelist, Pages, Transaction, Checksum uint64
	}
	pageHead struct {
		ID          uint64
		Kind, Count uint16
		Overflow    uint32 // how many more pages it covers
	}
	branchElement struct {
		Offset, KeySize uint32
		Child           uint64
	}
	leafElement struct{ Flags, Offset, KeySize, ValueSize uint32 }
)

// decode returns the T at the start of data, or zeros, which are never valid, if data is too short.
func decode[T any](data []byte) (value T) {
	_, _ = binary.Decode(data, binary.NativeEndian, &value)
	return value
}

// checkPages verifies that a file has a well-formed tree of pages.
//
// Recovering from panics is not enough. On corrupt pages bbolt can exhaust the stack or memory, or
// panic in a goroutine of its own, which ends the program that embeds the node. Its Tx.Check can do
// the same. Reading without a memory map also tells a failing disk from a corrupt file.
func checkPages(path string) error {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return damagedf("the file is missing")
	} else if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	pages := uint64(info.Size() / pageSize)
	w := pageWalk{file: file, seen: make([]bool, pages)}
	metas, err := w.claim(0, metaPages)
	if err != nil {
		return err
	}
	m := newestMeta(metas)
	if m.PageSize != pageSize || m.Freelist != noFreelist {
		return damagedf("no valid meta page")
	}
	if m.Pages > pages {
		return damagedf("the file has %d of %d pages", pages, m.Pages)
	}
	w.seen = w.seen[:m.Pages]
	return w.checkPage(m.Root, nil, &tree{flags: bucketElement})
}

// newestMeta returns the meta that bbolt will use, or zeros.
func newestMeta(pages []byte) (newest meta) {
	for id := range metaPages {
		data := pages[id*pageSize+pageHeadSize:]
		m := decode[meta](data)
		sum := fnv.New64a()
		_, _ = sum.Write(data[:metaSummed]) // a hash never fails
		valid := m.Magic == metaMagic && m.Version == metaVersion && m.Checksum == sum.Sum64()
		if valid && m.Transaction > newest.Transaction {
			newest = m
		}
	}
	return newest
}

// A pageWalk reads each page at most once, so it always ends.
type pageWalk struct {
	file *os.File
	seen []bool
}

// A tree is the state of the walk through one bucket.
type tree struct {
	flags   uint32 // of all its leaf elements: only the top bucket has buckets, and nothing else
	lastKey []byte
}

// claim reads consecutive pages.
func (w *pageWalk) claim(first uint64, count uint32) ([]byte, error) {
	for i := range uint64(count) {
		id := first + i
		if id >= uint64(len(w.seen)) || w.seen[id] {
			return nil, damagedf("page %d is missing or used twice", id)
		}
		w.seen[id] = true
	}
	data := make([]byte, int64(count)*pageSize)
	_, err := w.file.ReadAt(data, int64(first)*pageSize)
	return data, err
}

// checkPage checks a page and all below it. firstKey is its key in its parent, or nil for a root.
func (w *pageWalk) checkPage(id uint64, firstKey []byte, t *tree) error {
	page, err := w.claim(id, 1)
	if err != nil {
		return err
	}
	head := decode[pageHead](page)
	if head.ID != id || head.Count == 0 || head.Kind != branchPage && head.Kind != leafPage {
		return damagedf("page %d has an invalid header", id)
	}
	overflow, err := w.claim(id+1, head.Overflow)
	if err != nil {
		return err
	}
	return w.checkElements(append(page, overflow...), firstKey, t)
}

func (w *pageWalk) checkElements(page, firstKey []byte, t *tree) (err error) {
	head := decode[pageHead](page)
	end := pageHeadSize + elementSize*uint64(head.Count)
	for i := range uint64(head.Count) {
		at := pageHeadSize + elementSize*i
		e := decode[leafElement](page[at:])
		branch := decode[branchElement](page[at:])
		if head.Kind == branchPage {
			e = leafElement{Flags: t.flags, Offset: branch.Offset, KeySize: branch.KeySize}
		}
		keyAt := end
		valueAt := keyAt + uint64(e.KeySize)
		end = valueAt + uint64(e.ValueSize)
		if at+uint64(e.Offset) != keyAt || end > uint64(len(page)) || e.Flags != t.flags {
			return damagedf("page %d has an invalid element", head.ID)
		}
		key := page[keyAt:valueAt]
		if bytes.Compare(key, t.lastKey) <= 0 || i == 0 && firstKey != nil && !bytes.Equal(key, firstKey) {
			return damagedf("page %d has a key out of order", head.ID)
		}
		if head.Kind == branchPage {
			err = w.checkPage(branch.Child, key, t)
		} else {
			t.lastKey = key
			if e.Flags == bucketElement {
				err = w.checkBucket(string(key), page[valueAt:end])
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkBucket checks one of BoltStore's two buckets.
func (w *pageWalk) checkBucket(name string, value []byte) error {
	if name != "conf" && name != "logs" || len(value) < bucketHeadSize {
		return damagedf("a bucket is unknown or incomplete")
	}
	root := decode[uint64](value)
	inline := value[bucketHeadSize:]
	if len(inline) == 0 {
		return w.checkPage(root, nil, new(tree))
	}
	head := decode[pageHead](inline)
	hidesElements := head.Count == 0 && len(inline) > pageHeadSize
	if root != 0 || head != (pageHead{Kind: leafPage, Count: head.Count}) || hidesElements {
		return damagedf("bucket %s has an invalid header", name)
	}
	return w.checkElements(inline, nil, new(tree))
}
