package feed

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A Past is one lock's most recent changes.
type Past struct {
	Changes []api.Change // oldest first
	Since   api.Instant  // no later change is missing; 0 if the feed is empty
	Applied api.Index    // the last entry that it covers
}

// Past returns up to limit changes to a lock's grants and waits. It searches one chunk at a time,
// so that it never delays Add for long.
func (f *Feed) Past(name string, limit int) Past {
	f.mu.Lock()
	p, end := Past{Applied: f.applied}, f.next()
	f.mu.Unlock()
	for more := true; more; end -= chunkSize {
		more = f.search(&p, name, limit, end)
	}
	slices.Reverse(p.Changes)
	return p
}

// search examines the chunkSize changes before number end, newest first. It reports whether the
// search should continue.
func (f *Feed) search(p *Past, name string, limit int, end uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for range chunkSize {
		if end <= f.first || len(p.Changes) == limit {
			return false
		}
		end--
		c := f.change(end)
		p.Since = c.At
		if c.Name == name && c.Kind.HasParty() {
			p.Changes = append(p.Changes, c)
		}
	}
	return true
}
