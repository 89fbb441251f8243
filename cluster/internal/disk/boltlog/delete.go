package boltlog

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// The limits of one call of Reclaim. With its pages in memory, it takes milliseconds plus its
// fsyncs. Smaller steps would make more appends wait for those.
const (
	reclaimEntriesMax = 4096
	reclaimReadingMax = 250 * time.Millisecond
)

// A span is the indexes from low to high inclusive.
type span struct{ low, high uint64 }

func (s span) empty() bool { return s.low > s.high }

// DeleteRange deletes the entries from low to high inclusive, which must be a prefix, a suffix or
// the whole log. A prefix costs no write, and can reappear after a crash unless entries were
// appended since. Only a suffix frees its pages immediately; see Reclaim.
func (l *Log) DeleteRange(low, high uint64) error {
	if l.deletePrefix(low, high) {
		return nil
	}
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.flush(); err != nil {
		return err
	}
	if first, _ := l.FirstIndex(); l.last == 0 || max(low, first) > min(high, l.last) {
		return nil
	}
	if err := l.shorten(low, high); err != nil || l.last == 0 {
		return err
	}
	return l.eraseFrom(low)
}

// deletePrefix deletes the entries and returns true if they are a prefix, but not the whole log.
func (l *Log) deletePrefix(low, high uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.store == nil || low > l.first || high < l.first || high >= l.last {
		return false
	}
	l.discardLocked(high)
	return true
}

// discardLocked leaves the entries up to high to Reclaim.
func (l *Log) discardLocked(high uint64) {
	if n := len(l.dead); n > 0 && l.dead[n-1].high+1 == l.first {
		l.dead[n-1].high = high
	} else {
		l.dead = append(l.dead, span{l.first, high})
	}
	l.first = high + 1
}

// shorten stores the bounds without a suffix, or those of an empty log. That precedes the erasure,
// because BoltStore cannot write and delete in one transaction.
func (l *Log) shorten(low, high uint64) error {
	first, err := l.exclude(low, high)
	if err != nil {
		return err
	}
	return l.write(first, nil)
}

// exclude shortens the log in memory, so that no reader takes the erasure for damage. It returns
// the first index to store.
func (l *Log) exclude(low, high uint64) (first uint64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case high < l.last:
		return 0, fmt.Errorf("entries %d to %d are neither a prefix nor a suffix of the log (%d to %d)",
			low, high, l.first, l.last)
	case low <= l.first:
		l.discardLocked(l.last)
		first = l.first
		l.first, l.last, l.lastTerm = 0, 0, 0
		return first, nil
	}
	previousTerm, err := l.read(low, new(raft.Log))
	if err != nil {
		return 0, err
	}
	l.last = low - 1
	l.lastTerm = previousTerm
	return l.first, nil
}

// eraseFrom erases the deleted entries from index on, which new ones will replace. They were never
// committed, so they are few and recent.
func (l *Log) eraseFrom(index uint64) error {
	l.trimDead(span{1, index - 1})
	return l.commit(func() error { return l.store.DeleteRange(index, math.MaxUint64) })
}

// eraseBefore erases the deleted entries before index, which must not exceed storedFirst.
func (l *Log) eraseBefore(index uint64) error {
	defer l.trimDead(span{index, math.MaxUint64})
	return l.commit(func() error { return l.store.DeleteRange(boundsIndex+1, index-1) })
}

// trimDead forgets the deleted entries outside kept.
func (l *Log) trimDead(kept span) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, s := range l.dead {
		l.dead[i] = span{max(s.low, kept.low), min(s.high, kept.high)}
	}
	l.dead = slices.DeleteFunc(l.dead, span.empty)
}

// Reclaimable reports whether deleted entries still occupy pages.
func (l *Log) Reclaimable() bool { return !l.nextStep().empty() }

// nextStep returns the most entries that Reclaim may erase now.
func (l *Log) nextStep() span {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if len(l.dead) == 0 {
		return span{1, 0}
	}
	oldest := l.dead[0]
	return span{oldest.low, min(oldest.high, oldest.low+reclaimEntriesMax-1)}
}

// Reclaim frees the pages of some deleted entries for reuse, in at most two transactions. The file
// never shrinks. It must not be called during or after Close.
func (l *Log) Reclaim() error {
	loaded := l.preload(l.nextStep(), reclaimReadingMax)
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	high := min(loaded, l.nextStep().high) // an append might have reused the indexes meanwhile
	if err := l.flush(); err != nil {
		return err
	}
	//fault:bolt-erases-within-bounds false
	if first, _ := l.FirstIndex(); high >= l.storedFirst {
		if err := l.write(first, nil); err != nil {
			return err
		}
	}
	l.room.refused.Store(false)
	return l.eraseBefore(high + 1)
}

// preload reads entries until the time is up, but at least one, and returns the last one's index.
// To erase them, bbolt reads their pages one at a time, and old pages have often left the cache.
// Here, no append waits for those reads.
func (l *Log) preload(entries span, limit time.Duration) uint64 {
	began := time.Now()
	for index := entries.low; index <= entries.high; index++ {
		// The entry is not needed, and the transaction reports a page that cannot be read.
		_ = l.guard(func() error { return l.store.GetLog(index, new(raft.Log)) })
		if time.Since(began) >= limit {
			return index
		}
	}
	return entries.high
}
