package resp

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
)

// SCAN visits names in order, so its position is a name. Clients parse a cursor as a number, which
// cannot hold a name, so the node keeps the position as a bookmark and the cursor refers to it.
//
// A pool of connections behind a load balancer sends the cursor to other nodes too. Those reply
// with no keys, as Redis can, and count the miss in the cursor, until a call reaches the bookmark.
// If none does, the iteration starts over. That repeats keys, which Redis allows, and omits none.

// A cursor is what a client passes from one SCAN to the next. The zero value begins and ends an
// iteration.
type cursor struct {
	bookmark bookmarkID
	restarts uint64
	misses   uint64 // consecutive calls that have not found the bookmark
}

const (
	// cursorBits is what a JavaScript number holds exactly.
	cursorBits   = 53
	missBits     = 6
	restartBits  = 3
	bookmarkBits = cursorBits - restartBits - missBits
	// A client that picks one of five nodes at random exceeds missesMax once in a million pages.
	missesMax = 1<<missBits - 1
	// restartsMax ends an iteration that would otherwise start over forever.
	restartsMax = 1<<restartBits - 1
)

func parseCursor(text string) (c cursor, ok bool) {
	n, err := strconv.ParseUint(text, 10, cursorBits)
	c.bookmark = bookmarkID(n >> (restartBits + missBits))
	c.restarts = n >> missBits & restartsMax
	c.misses = n & missesMax
	return c, err == nil
}

func (c cursor) String() string {
	return strconv.FormatUint(uint64(c.bookmark)<<(restartBits+missBits)|c.restarts<<missBits|c.misses, 10)
}

// A bookmarkID is random, so that no node mistakes another's for its own. It is never 0.
type bookmarkID uint64

func newBookmarkID() bookmarkID { return 1 + rand.N[bookmarkID](1<<bookmarkBits-1) }

// A bookmark is an iteration's position. It grants nothing: each call needs the right to read.
type bookmark struct {
	id       bookmarkID
	previous bookmarkID // kept until this one is used, for a client that retries after a lost reply
	identity string
	prefix   string // of all names in the iteration
	after    string // the last name visited
	visited  int
}

// bookmarks holds a node's bookmarks. The zero value is valid.
type bookmarks struct {
	mu     sync.Mutex     // guards the fields below
	all    []*bookmark    // oldest first; few enough for a linear search
	counts map[string]int // by identity
}

// find returns a bookmark of an iteration over prefix.
func (t *bookmarks) find(id bookmarkID, prefix string) (b bookmark, found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, b := range slices.Backward(t.all) {
		if b.id == id && b.prefix == prefix {
			return *b, true
		}
	}
	return bookmark{}, false
}

// add stores a bookmark. If there are too many, the identity with the most loses its oldest.
func (t *bookmarks) add(b *bookmark) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = make(map[string]int)
	}
	t.all = append(t.all, b)
	t.counts[b.identity]++
	if len(t.all) <= bookmarksMax {
		return
	}
	most := 0
	for _, n := range t.counts {
		most = max(most, n)
	}
	t.removeFirst(func(b *bookmark) bool { return t.counts[b.identity] == most })
}

// remove deletes a bookmark, if it exists.
func (t *bookmarks) remove(id bookmarkID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removeFirst(func(b *bookmark) bool { return b.id == id })
}

func (t *bookmarks) removeFirst(matches func(*bookmark) bool) {
	i := slices.IndexFunc(t.all, matches)
	if i < 0 {
		return
	}
	identity := t.all[i].identity
	t.all = slices.Delete(t.all, i, i+1)
	t.counts[identity]--
	if t.counts[identity] == 0 {
		delete(t.counts, identity)
	}
}
