package resp

import (
	"errors"
	"fmt"
	"slices"
	"strings"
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

// run returns the next cursor and a page of keys. cursor.go explains misses and restarts.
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
