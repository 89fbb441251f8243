package keyspace

import (
	"fmt"
	"math"
	"strings"

	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A waiting client asks for the first key in its queue, or for the last one created before its own.
// With thousands of waiters, these reads must not scan the queue. All keys are therefore also
// indexed by creation revision within their folder, the part of the key up to its last slash.

// A creation is an entry in that index. A folder with more than folderWalkMax keys starts with a
// head entry, which holds the folder's key count instead of a key.
type creation struct {
	key    string // the folder itself if keys > 0
	folder int32  // length of the folder in key
	keys   int32
	at     Revision // 0 if keys > 0
}

// folderWalkMax is the most keys for which a folder is scanned rather than searched.
const folderWalkMax = 16

func (c creation) before(b creation) bool {
	if order := strings.Compare(c.key[:c.folder], b.key[:b.folder]); order != 0 {
		return order < 0
	}
	return c.at < b.at || c.at == b.at && c.key < b.key
}

func (c creation) sameFolder(b creation) bool { return c.key[:c.folder] == b.key[:b.folder] }

// noteCreation adds a key to the index (change is 1) or removes it (-1).
func (s *State) noteCreation(p *Pair, change int32) {
	c := creation{key: p.Key, folder: int32(strings.LastIndexByte(p.Key, '/') + 1), at: p.Created}
	if change > 0 {
		s.created.ReplaceOrInsert(c)
	} else {
		s.created.Delete(c)
	}
	keys, head := int32(0), creation{}
	ordered.AscendFrom(s.created, creation{key: p.Key[:c.folder], folder: c.folder}, func(b creation) bool {
		if !b.sameFolder(c) {
			return false
		}
		if b.keys > 0 {
			head, keys = b, b.keys+change
			return false
		}
		keys++
		return keys <= folderWalkMax
	})
	switch {
	case keys > folderWalkMax:
		if head.keys == 0 { // a substring would pin all of p.Key
			head = creation{key: strings.Clone(p.Key[:c.folder]), folder: c.folder}
		}
		head.keys = keys
		s.created.ReplaceOrInsert(head)
	case head.keys > 0:
		s.created.Delete(head)
	}
}

// checkCreations returns an error if the index lacks a key or has a wrong count.
func (d *data) checkCreations() error {
	all := 0
	folder := int32(0)
	head := creation{}
	wrong := func() bool { return head.keys != folder && (head.keys > 0 || folder > folderWalkMax) }
	for c := range d.created.Ascend {
		if !c.sameFolder(head) {
			if wrong() {
				break
			}
			head, folder = c, 0
		}
		head.keys = max(head.keys, c.keys)
		if c.keys == 0 {
			folder++
			all++
		}
	}
	if wrong() || all != d.pairs.Len() {
		return fmt.Errorf("%d of %d keys are in the order of their creation; %q has %d, not %d",
			all, d.pairs.Len(), head.key, folder, head.keys)
	}
	return nil
}

// A queueRead finds the first or last created key of a queue, within the bounds of a Range.
type queueRead struct {
	*data
	*Range
	left int // remaining visits

	first   creation
	matches int
	count   int64 // all keys of the queue
}

// readsQueue reports whether a Get asks only for the first or last created key under a folder,
// including its subfolders.
func readsQueue(i Interval, r *Range) bool {
	n := len(i.Key) - 1
	return r.Limit == 1 && r.Sort == FieldCreated && r.Revision <= 0 && !r.CountOnly && r.ModifiedMin <= 0 &&
		r.ModifiedMax == 0 &&
		n >= 0 && i.Key[n] == '/' && len(i.End) == n+1 && i.End[:n] == i.Key[:n] && i.End[n] == '/'+1
}

// readQueue visits at most visits keys. If it runs out, left is negative.
func (d *data) readQueue(i Interval, r *Range, visits int) *queueRead {
	q := &queueRead{data: d, Range: r, left: visits}
	for from := (creation{key: i.Key, folder: int32(len(i.Key))}); from.key != ""; {
		next := creation{}
		ordered.AscendFrom(d.created, from, func(c creation) bool {
			switch {
			case !strings.HasPrefix(c.key[:c.folder], i.Key):
				return false
			case c.keys == 0:
				q.count++
				return q.visit(c)
			}
			q.count += int64(c.keys)
			next = creation{key: c.key, folder: c.folder, at: math.MaxInt64}
			return false
		})
		from = next
		if from.key != "" && !q.search(from) {
			break
		}
	}
	return q
}

// search visits a folder's first two keys in the requested order; the second shows whether there
// are more. It returns false if the read must stop.
func (q *queueRead) search(folder creation) bool {
	visited := 0
	best := Revision(0)
	more := true
	visit := func(c creation) bool {
		if !c.sameFolder(folder) || c.keys > 0 || visited >= 2 && c.at != best {
			return false
		}
		visited++
		if visited == 1 {
			best = c.at
		}
		more = q.visit(c)
		return more
	}
	if q.Order == Descending {
		if q.CreatedMax > 0 {
			folder.at = min(q.CreatedMax, math.MaxInt64-1) + 1
		}
		ordered.DescendFrom(q.created, folder, func(c creation) bool { return c.at == folder.at || visit(c) })
	} else {
		folder.at = max(1, q.CreatedMin)
		ordered.AscendFrom(q.created, folder, visit)
	}
	return more
}

// visit returns false if the read must stop.
func (q *queueRead) visit(c creation) bool {
	q.left--
	if q.left < 0 || q.probes != nil && !q.probes.step() {
		return false
	}
	if c.at < q.CreatedMin || q.CreatedMax != 0 && c.at > q.CreatedMax {
		return true
	}
	earlier := c.at < q.first.at
	if q.Order == Descending {
		earlier = c.at > q.first.at
	}
	q.matches++
	if q.matches == 1 || earlier || c.at == q.first.at && c.key < q.first.key {
		q.first = c
	}
	return true
}

// result returns the response to the Get, at a revision.
func (q *queueRead) result(at Revision) Result {
	r := Result{Kind: Get, Revision: at, Count: q.count, More: q.matches > 1}
	if q.matches > 0 {
		r.Pairs = []Pair{*q.get(q.first.key)}
		if q.KeysOnly {
			r.Pairs[0].Value = ""
		}
	}
	return r
}
