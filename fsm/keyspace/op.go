package keyspace

import (
	"slices"
	"strings"
)

// runAll runs all operations. Historical reads come first, because writes can trim the history.
func (x *execution) runAll() []Result {
	all := make([]Result, len(x.ops))
	past := func(o *Op) bool { return o.Kind == Get && o.Range.Revision > 0 }
	for i := range x.ops {
		if past(&x.ops[i]) {
			all[i] = x.run(&x.ops[i])
		}
	}
	for i := range x.ops {
		if past(&x.ops[i]) {
			all[i].Revision = x.latest()
		} else {
			all[i] = x.run(&x.ops[i])
		}
	}
	return all
}

// run runs one operation that check has accepted.
func (x *execution) run(o *Op) Result {
	switch o.Kind {
	case Put:
		return x.put(o)
	case Delete:
		return x.delete(o)
	default:
		r, _ := x.Get(o.Interval, &o.Range, x.latest())
		return r
	}
}

// latest returns the revision that the transaction sees, which is its own once it has written.
func (x *execution) latest() Revision {
	if x.at != 0 {
		return x.at
	}
	return x.locks.Latest()
}

// change returns the revision of the transaction's writes.
func (x *execution) change() Revision {
	if x.at == 0 {
		x.at = x.locks.Next()
	}
	return x.at
}

func (x *execution) put(o *Op) Result {
	at := x.change()
	old := x.get(o.Key)
	p := &Pair{Value: strings.Clone(o.Value), Created: at, Modified: at, Version: 1, Lease: o.Lease, Owner: x.Asking}
	result := Result{Kind: Put, Revision: at}
	if old != nil {
		p.Key = old.Key
		p.Created = old.Created
		p.Version = old.Version + 1
		p.Use = old.Use
		if o.KeepValue {
			p.Value = old.Value
		}
		if o.KeepLease {
			p.Lease = old.Lease
		}
		if p.Lease != old.Lease {
			x.cancelIfTaken(old)
		}
		p.Owner = x.ownerOf(p, old)
		if o.WithPrevious {
			result.Pairs = []Pair{*old}
		}
		x.State.put(p, old)
		return result
	}
	p.Key = strings.Clone(o.Key)
	if i := slices.IndexFunc(x.enters, func(e newLockKey) bool { return e.key == o.Key }); i >= 0 {
		x.enters[i].key, p.Use = p.Key, x.enters[i].use // package fsm shares the string
	}
	x.State.put(p, nil)
	return result
}

func (x *execution) delete(o *Op) Result {
	result := Result{Kind: Delete}
	var all []*Pair
	x.walk(o.Interval, func(p *Pair) bool {
		all = append(all, p)
		return true
	})
	for _, p := range all {
		x.cancelIfTaken(p)
		x.remove(p, x.change())
		if o.WithPrevious {
			result.Pairs = append(result.Pairs, *p)
		}
	}
	x.leaves = append(x.leaves, all...)
	result.Count, result.Revision = int64(len(all)), x.latest()
	return result
}
