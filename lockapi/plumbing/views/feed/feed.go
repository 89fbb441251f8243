package feed

import (
	"slices"
	"sort"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
)

// A Feed holds a state machine's recent changes in log order. The zero value is ready to use. It is
// safe for concurrent use.
type Feed struct {
	// watches is what a watch takes before mu. One change can wake a thousand, and Add must not
	// queue behind them all.
	watches sync.Mutex

	mu      sync.Mutex    // guards the fields below; held for microseconds
	chunks  []*chunk      // oldest first; only the last has room
	first   uint64        // number of the oldest change, or of the next if there is none
	after   api.Index     // every change after this entry is retained
	applied api.Index     // the last entry
	text    int           // bytes of the changes' strings
	changed chan struct{} // closed at the next change; nil until a follower waits
	closed  bool

	open     int // watches
	sleepers sleepers
	turned   chan struct{} // closed when the sleepers next advance; nil until a watch pauses
	turnover int           // how far the feed has moved since the sleepers last advanced, in bytes of textMax
}

// Add appends an entry's changes. Call it for every entry, even one without changes.
func (f *Feed) Add(at api.Index, changes []api.Change) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.applied = at
	if len(changes) == 0 {
		return
	}
	for i, from := 0, f.next(); i < len(changes) && len(f.sleepers.shapes) > 0; i++ {
		f.sleepers.wakeFor(&changes[i], from)
	}
	for len(changes) > 0 {
		c := f.room()
		n, text := min(chunkSize-c.size, len(changes)), 0
		for i := range changes[:n] {
			x := &changes[i]
			c.add(x)
			text += len(x.Name) + len(x.Owner) + len(x.Label) + len(x.Identity) + len(x.Alias) + len(x.Message)
		}
		c.text += text
		f.text += text
		f.turnover += max(text, n*(textMax/Size)) // whichever limit discards changes first
		changes = changes[n:]
	}
	//fault:watch-sleeps-through-turnover false
	if f.turnover >= textMax/advancesPerTurnover {
		f.turnover = 0
		f.sleepers.advance()
		//fault:watch-pauses-through-turnover skip
		f.endPauses()
	}
	f.wake()
}

// Reset records that the state was replaced as of an entry. Every follower gets ErrCompacted.
func (f *Feed) Reset(applied api.Index) {
	f.mu.Lock()
	defer f.mu.Unlock()
	//fault:watch-sleeps-through-reset skip
	f.sleepers.wakeAll(f.next())
	f.first = f.next() + 1
	f.chunks = nil
	f.text = 0
	f.after = applied
	f.applied = applied
	f.wake()
}

// Close ends all followers once they have read the remaining changes.
func (f *Feed) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	f.sleepers.wakeAll(f.next())
	f.wake()
}

func (f *Feed) wake() {
	if f.changed != nil {
		close(f.changed)
		f.changed = nil
	}
}

// next returns the number of the next change.
func (f *Feed) next() uint64 {
	last := len(f.chunks) - 1
	if last < 0 {
		return f.first
	}
	return f.first + uint64(last*chunkSize+f.chunks[last].size)
}

// change returns a retained change.
func (f *Feed) change(number uint64) api.Change {
	at := number - f.first
	return f.chunks[at/chunkSize].change(at % chunkSize)
}

// entry returns the log index of a retained change.
func (f *Feed) entry(number uint64) api.Index {
	at := number - f.first
	return f.chunks[at/chunkSize].index(at % chunkSize)
}

// since returns the number of the first change after an entry.
func (f *Feed) since(after api.Index) uint64 {
	n := sort.Search(int(f.next()-f.first), func(i int) bool {
		return f.entry(f.first+uint64(i)) > after
	})
	return f.first + uint64(n)
}

// room returns a chunk that is not full. It discards the oldest chunks if there are too many, or
// their strings are too large.
func (f *Feed) room() *chunk {
	var buffer []byte
	if last := len(f.chunks) - 1; last >= 0 {
		if f.chunks[last].size < chunkSize {
			return f.chunks[last]
		}
		buffer = f.chunks[last].seal()
	}
	for len(f.chunks) > Size/chunkSize || f.text > textMax {
		oldest := f.chunks[0]
		f.chunks = slices.Delete(f.chunks, 0, 1)
		f.first += chunkSize
		f.after = oldest.index(chunkSize - 1)
		f.text -= oldest.text
	}
	c := &chunk{data: buffer}
	f.chunks = append(f.chunks, c)
	return c
}
