package storage

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// latestEntries caches recent entries for followers that lag slightly: half a second's worth of
// full entries. (raft.LogCache does the same, but flattens errors to strings.)
type latestEntries [512]atomic.Pointer[raft.Log]

func (l *latestEntries) get(index uint64, entry *raft.Log) bool {
	e := l[index%uint64(len(l))].Load()
	if e == nil || e.Index != index {
		return false
	}
	*entry = *e
	return true
}

func (l *latestEntries) add(entries []*raft.Log) {
	for _, e := range entries {
		l[e.Index%uint64(len(l))].Store(e)
	}
}

func (l *latestEntries) clear() {
	for i := range l {
		l[i].Store(nil)
	}
}
