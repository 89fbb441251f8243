package keyspace

import (
	"cmp"
	"math"
	"slices"

	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// Has reports whether a key is in the interval.
func (i Interval) Has(key string) bool {
	switch i.End {
	case "":
		return key == i.Key
	case ToTheEnd:
		return key >= i.Key
	default:
		return key >= i.Key && key < i.End
	}
}

// ToTheEnd is the End of an Interval that covers all keys from Key on.
const ToTheEnd = "\x00"

// walk visits an interval's pairs in key order, until visit returns false.
func (d *data) walk(i Interval, visit func(*Pair) bool) {
	p := d.own()
	switch i.End {
	case "":
		if found := d.get(i.Key); found != nil && p.step() {
			visit(found)
		}
	case ToTheEnd:
		p.from.Key = i.Key
		ordered.AscendFrom(d.pairs, &p.from, func(e *Pair) bool { return p.step() && visit(e) })
	default:
		if i.Key < i.End {
			p.from.Key, p.to.Key = i.Key, i.End
			ordered.AscendRange(d.pairs, &p.from, &p.to, func(e *Pair) bool { return p.step() && visit(e) })
		}
	}
}

// step counts a visit to a key or an event. It returns false if the walk must stop.
func (p *probes) step() bool {
	p.steps++
	return p.pause == nil || p.steps%pauseSteps != 0 || p.pause()
}

// walkAt is like walk at an earlier revision, which must still be in the history.
func (d *data) walkAt(i Interval, at Revision, visit func(*Pair) bool) {
	then := map[string]*Pair{} // the old value of each key changed since; nil if it did not exist
	p := d.own()
	ordered.DescendAbove(d.events, &Event{Revision: at + 1, Order: -1}, func(e *Event) bool {
		if i.Has(e.Key()) {
			then[e.Key()] = e.Before
		}
		return p.step()
	})
	if len(then) == 0 {
		d.walk(i, visit)
		return
	}
	var all []*Pair
	d.walk(i, func(p *Pair) bool {
		if _, changed := then[p.Key]; !changed {
			all = append(all, p)
		}
		return true
	})
	for _, p := range then {
		if p != nil {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b *Pair) int { return cmp.Compare(a.Key, b.Key) }) // removes the map's order
	for _, p := range all {
		if !visit(p) {
			return
		}
	}
}

// Get runs a Get outside a transaction. latest is the current revision.
func (d *data) Get(i Interval, r *Range, latest Revision) (Result, Code) {
	if readsQueue(i, r) {
		return d.readQueue(i, r, math.MaxInt).result(latest), OK
	}
	result := Result{Kind: Get, Revision: latest}
	walk := d.walk
	if r.Revision > 0 {
		if code := d.reaches(r.Revision, latest); code != OK {
			return result, code
		}
		walk = func(i Interval, visit func(*Pair) bool) { d.walkAt(i, r.Revision, visit) }
	}
	var first *Pair
	var found []*Pair // unused if one pair is enough
	one := r.Limit == 1 || i.End == ""
	walk(i, func(p *Pair) bool {
		result.Count++
		switch {
		case r.CountOnly || !r.has(p):
		case !one:
			found = append(found, p)
		case first == nil:
			first = p
		default:
			result.More = true
			if r.compare(p, first) < 0 {
				first = p
			}
		}
		return true
	})
	slices.SortStableFunc(found, r.compare)
	if r.Limit > 0 && int64(len(found)) > r.Limit {
		found, result.More = found[:r.Limit], true
	}
	if first != nil {
		result.Pairs = []Pair{*first}
	}
	for _, p := range found {
		result.Pairs = append(result.Pairs, *p)
	}
	for k := range result.Pairs {
		if r.KeysOnly {
			result.Pairs[k].Value = ""
		}
	}
	return result, OK
}

// reaches returns OK if a past revision can still be read.
func (d *data) reaches(at, latest Revision) Code {
	switch {
	case at > latest:
		return FutureRevision
	case at < d.Dropped:
		return Compacted
	default:
		return OK
	}
}

// has reports whether a pair is within the revision bounds.
func (r *Range) has(p *Pair) bool {
	return p.Modified >= r.ModifiedMin && (r.ModifiedMax == 0 || p.Modified <= r.ModifiedMax) &&
		p.Created >= r.CreatedMin && (r.CreatedMax == 0 || p.Created <= r.CreatedMax)
}

// compare orders pairs as r requests. Ties stay in key order.
func (r *Range) compare(a, b *Pair) int {
	if r.Order == Descending {
		a, b = b, a
	}
	return r.Sort.compare(a, b)
}
