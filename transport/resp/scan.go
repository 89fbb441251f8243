package resp

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

const (
	errScanSyntax = data.Error("ERR syntax error")
	errRestarts   = data.Error("LOCKD this SCAN has lost its position too often: scan over one connection, from cursor 0")

	errScanAfterWrite = data.Error("LOCKD SCAN would not see its transaction's writes: put it before them, or use KEYS")
)

// A scanRequest is one call of SCAN.
type scanRequest struct {
	cursor  cursor
	pattern string
	count   int
	kind    *string // nil for keys of any type

	// from is the cursor's bookmark, if found is set. It outlasts the node's copy, because a
	// transaction can run again.
	from  bookmark
	found bool
}

// scan implements SCAN cursor [MATCH pattern] [COUNT count] [TYPE type].
func scan(x *call) ([]string, step) {
	r, invalid := parseScan(x.args[1:])
	return nil, func(a *attempt) (any, error) {
		var next cursor
		var keys []any
		var err error = invalid
		if invalid == "" {
			next, keys, err = r.run(a)
		}
		if failure, is := errors.AsType[data.Error](err); is && !failure.IsRefusal() {
			return failure, nil // a transaction's other commands still run
		}
		if err != nil {
			return nil, err
		}
		reply := []any{next.String(), keys}
		return reply, a.charge(replySize(reply))
	}
}

func parseScan(args []string) (r *scanRequest, invalid data.Error) {
	c, ok := parseCursor(args[0])
	if !ok {
		return nil, "ERR invalid cursor"
	}
	r = &scanRequest{cursor: c, pattern: "*", count: scanCountDefault}
	for option := range slices.Chunk(args[1:], 2) {
		if len(option) < 2 {
			return nil, errScanSyntax
		}
		switch value := option[1]; strings.ToLower(option[0]) {
		case "match":
			r.pattern = value
		case "type":
			r.kind = &value
		case "count":
			n, valid := data.ParseInteger(value)
			if !valid {
				return nil, data.ErrInteger
			}
			if n < 1 {
				return nil, errScanSyntax
			}
			r.count = int(min(n, listedMax))
		default:
			return nil, errScanSyntax
		}
	}
	if len(r.pattern) > scanPatternSizeMax {
		return nil, data.Error(fmt.Sprintf("LOCKD a pattern is limited to %d bytes", scanPatternSizeMax))
	}
	return r, ""
}

// run returns the next cursor and a page of keys. For misses and restarts, see "SCAN visits names
// in order" below.
func (r *scanRequest) run(a *attempt) (next cursor, keys []any, err error) {
	if slices.ContainsFunc(a.tx.Changes(), func(c data.Change) bool { return c.Effect != data.Keeps }) {
		return cursor{}, nil, errScanAfterWrite
	}
	p := parsePattern(r.pattern)
	prefix, err := data.LockName(a.tx.Prefix, p[0].text[:p[0].literal])
	if err != nil {
		return cursor{}, nil, err
	}
	if err := a.beginListing(prefix); err != nil {
		return cursor{}, nil, err
	}
	saved := &a.conn.server.bookmarks
	if !r.found {
		r.from, r.found = saved.find(r.cursor.bookmark, prefix)
	}
	next = r.cursor
	switch {
	case r.found, next == cursor{}:
	case next.misses < missesMax:
		next.misses++
		return next, nil, nil
	case next.restarts == restartsMax:
		return cursor{}, nil, errRestarts
	default:
		next.restarts++
	}
	to := &bookmark{
		id: newBookmarkID(), previous: r.from.id, identity: a.identity(),
		prefix: strings.Clone(prefix), after: r.from.after, visited: r.from.visited,
	}
	keys, more, err := r.advance(a, p, to)
	if err != nil {
		return cursor{}, nil, err
	}
	saved.remove(r.from.previous)
	if !more {
		saved.remove(r.from.id)
		return cursor{}, keys, nil
	}
	saved.add(to)
	return cursor{bookmark: to.id, restarts: next.restarts}, keys, nil
}

// advance moves b past one page of names, and returns the keys among them that the request selects.
func (r *scanRequest) advance(a *attempt, p pattern, b *bookmark) (keys []any, more bool, err error) {
	limit := min(max(r.count, b.visited/scanGrowthDivisor), listedMax, scanCostMax/p.cost())
	if err := a.tx.Spend(limit * p.cost() * int(time.Microsecond/workTime)); err != nil {
		return nil, false, err
	}
	v, err := a.readPage(backend.Query{Prefix: b.prefix, After: b.after, Limit: limit})
	if err != nil {
		return nil, false, err
	}
	size := 0
	for i := range v.Locks {
		l := &v.Locks[i]
		key := l.Name[len(a.tx.Prefix):]
		if isListed(l, b.prefix) && p.matches(key) && r.selectsType(&backend.View{Locks: v.Locks[i:]}) {
			size += len(l.Name) + writeOverhead
			if size > scanSizeMax {
				return keys, true, nil
			}
			keys = append(keys, key)
		}
		b.after = l.Name
		b.visited++
	}
	return keys, v.More, nil
}

// selectsType reports whether the view's first lock has the requested type.
func (r *scanRequest) selectsType(v *backend.View) bool {
	return r.kind == nil || strings.EqualFold(*r.kind, data.KindOf(keyIn(v).Value))
}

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
