package keyspace

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// A naive keyspace keeps a copy of all keys for each revision, and does everything in the simplest
// way.
type naive struct {
	now     int64
	latest  Revision
	past    map[Revision]map[string]Pair // by the revisions at which something has changed
	leases  map[LeaseID]naiveLease
	resumed int64
}

type naiveLease struct {
	ttl, renewed int64
	of           Identity
}

func newNaive() *naive {
	return &naive{past: map[Revision]map[string]Pair{0: {}}, leases: map[LeaseID]naiveLease{}}
}

// as is what the keys were at a revision.
func (n *naive) as(at Revision) map[string]Pair {
	for n.past[at] == nil {
		at--
	}
	return n.past[at]
}

func (n *naive) in(i Interval, at Revision) (all []Pair) {
	for key, p := range n.as(at) {
		if i.End == "" && key == i.Key || i.End == "\x00" && key >= i.Key || i.End > "\x00" && key >= i.Key && key < i.End {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b Pair) int { return strings.Compare(a.Key, b.Key) })
	return all
}

// ends is when a lease ends: 1.5 s after its TTL, counted from its renewal or the last
// election.
func (n *naive) ends(l naiveLease) int64 {
	return max(l.renewed, n.resumed) + l.ttl*1_000_000_000 + 1_500_000_000
}

// expire deletes the keys of all leases that have ended, in the order of their ends.
func (n *naive) expire() {
	for {
		first, end := LeaseID(0), int64(0)
		for id, l := range n.leases {
			if at := n.ends(l); at <= n.now && (end == 0 || at < end || at == end && id < first) {
				first, end = id, at
			}
		}
		if end == 0 {
			return
		}
		n.revoke(0, first)
	}
}

// known reports whether there is a lease for an identity.
func (n *naive) known(by Identity, id LeaseID) bool {
	l, known := n.leases[id]
	return known && (by == 0 || by == l.of)
}

func (n *naive) revoke(by Identity, id LeaseID) Response {
	if !n.known(by, id) {
		return Response{Code: LeaseNotFound}
	}
	delete(n.leases, id)
	after := maps.Clone(n.as(n.latest))
	maps.DeleteFunc(after, func(_ string, p Pair) bool { return p.Lease == id })
	if len(after) < len(n.as(n.latest)) {
		n.latest++
		n.past[n.latest] = after
	}
	return Response{Revision: n.latest}
}

func (n *naive) do(r *Request) Response {
	answer := Response{Revision: n.latest}
	switch r.Kind {
	case Transact:
		return n.transact(r.By, &r.Txn)
	case Grant:
		if _, known := n.leases[r.Lease]; known {
			return Response{Code: LeaseExists, Revision: n.latest}
		}
		id, ttl := r.Lease, max(r.TTL, 2)
		for _, used := n.leases[id]; used || id == 0; _, used = n.leases[id] {
			n.latest++
			id = LeaseID(n.latest) ^ leaseMark
		}
		n.leases[id] = naiveLease{ttl, n.now, r.By}
		return Response{Revision: n.latest, Leases: []LeaseView{{id, ttl, ttl}}}
	case Revoke:
		answer = n.revoke(r.By, r.Lease)
		answer.Revision = n.latest
	case Renew:
		answer.Leases = []LeaseView{}
		for _, one := range r.Renewals {
			view := LeaseView{ID: one.Lease}
			if l := n.leases[one.Lease]; n.known(one.By, one.Lease) {
				n.leases[one.Lease] = naiveLease{l.ttl, n.now, l.of}
				view.TTL, view.Left = l.ttl, l.ttl
			}
			answer.Leases = append(answer.Leases, view)
		}
	case TimeToLive:
		l, known := n.leases[r.Lease]
		answer.Leases = []LeaseView{{ID: r.Lease}}
		if known {
			answer.Leases[0] = LeaseView{r.Lease, l.ttl, max(0, n.ends(l)-1_500_000_000-n.now) / 1_000_000_000}
		}
	}
	return answer
}

func (n *naive) transact(by Identity, t *Txn) Response {
	r, ops := Response{Succeeded: true, Results: []Result{}}, t.Then
	for _, c := range t.If {
		r.Succeeded = r.Succeeded && n.compare(c)
	}
	if !r.Succeeded {
		ops = t.Else
	}
	for _, all := range [][]Op{t.Then, t.Else} {
		for i, put := range all {
			for k, other := range all {
				same := len(naiveIn(other.Interval, put.Key)) > 0
				if put.Kind == Put && (other.Kind == Delete && same || other.Kind == Put && i != k && other.Key == put.Key) {
					return Response{Code: Duplicate, Revision: n.latest}
				}
			}
		}
	}
	for _, o := range ops {
		if code := n.refusal(by, o); code != OK {
			return Response{Code: code, Revision: n.latest}
		}
	}
	before := n.latest
	after := maps.Clone(n.as(n.latest))
	changed := false
	n.past[before+1] = after // so that reads see what was written before them
	for _, o := range ops {
		result := Result{Kind: o.Kind}
		switch o.Kind {
		case Put:
			changed = true
			old, had := after[o.Key]
			p := Pair{
				Key: o.Key, Value: o.Value, Lease: o.Lease, Created: before + 1, Modified: before + 1, Version: old.Version + 1,
			}
			if had {
				p.Created = old.Created
			}
			if o.KeepValue {
				p.Value = old.Value
			}
			if o.KeepLease {
				p.Lease = old.Lease
			}
			after[o.Key] = p
			if had && o.WithPrevious {
				result.Pairs = []Pair{old}
			}
		case Delete:
			gone := n.in(o.Interval, before+1)
			for _, p := range gone {
				delete(after, p.Key)
				changed = true
			}
			result.Count = int64(len(gone))
			if o.WithPrevious {
				result.Pairs = gone
			}
		default:
			at := before + 1
			if o.Range.Revision > 0 {
				at = o.Range.Revision
			}
			result = n.get(o, at)
		}
		result.Revision = before
		if changed {
			result.Revision = before + 1
		}
		r.Results = append(r.Results, result)
	}
	n.latest++
	if !changed {
		delete(n.past, n.latest)
		n.latest--
	}
	r.Revision = n.latest
	return r
}

func naiveIn(i Interval, key string) []Pair {
	n := &naive{past: map[Revision]map[string]Pair{0: {key: {Key: key}}}}
	return n.in(i, 0)
}

func (n *naive) refusal(by Identity, o Op) Code {
	_, exists := n.as(n.latest)[o.Key]
	switch {
	case o.Kind == Put && !exists && (o.KeepValue || o.KeepLease):
		return KeyNotFound
	case o.Kind == Put && o.Lease != 0 && !n.known(by, o.Lease):
		return LeaseNotFound
	case o.Kind == Get && o.Range.Revision > n.latest:
		return FutureRevision
	}
	return OK
}

func (n *naive) compare(c Compare) bool {
	all := n.in(c.Interval, n.latest)
	if len(all) == 0 {
		if c.Field == FieldValue {
			return false
		}
		all = []Pair{{}}
	}
	for _, p := range all {
		numbers := map[Field]int64{
			FieldVersion: p.Version, FieldCreated: int64(p.Created), FieldModified: int64(p.Modified),
			FieldLease: int64(p.Lease),
		}
		order := cmp.Compare(numbers[c.Field], c.Number)
		if c.Field == FieldValue {
			order = strings.Compare(p.Value, c.Value)
		}
		if holds := map[Relation]bool{
			Equal: order == 0, NotEqual: order != 0, Greater: order > 0, Less: order < 0,
		}; !holds[c.Relation] {
			return false
		}
	}
	return true
}

func (n *naive) get(o Op, at Revision) Result {
	g, all := o.Range, n.in(o.Interval, at)
	r := Result{Kind: Get, Count: int64(len(all))}
	if g.CountOnly {
		return r
	}
	all = slices.DeleteFunc(all, func(p Pair) bool {
		return p.Modified < g.ModifiedMin || p.Created < g.CreatedMin ||
			g.ModifiedMax != 0 && p.Modified > g.ModifiedMax || g.CreatedMax != 0 && p.Created > g.CreatedMax
	})
	slices.SortStableFunc(all, func(a, b Pair) int {
		order := map[Field]int{
			FieldKey: strings.Compare(a.Key, b.Key), FieldVersion: cmp.Compare(a.Version, b.Version),
			FieldCreated: cmp.Compare(a.Created, b.Created), FieldModified: cmp.Compare(a.Modified, b.Modified),
			FieldValue: strings.Compare(a.Value, b.Value),
		}[g.Sort]
		if g.Order == Descending {
			return -order
		}
		return order
	})
	if g.Limit > 0 && len(all) > int(g.Limit) {
		all, r.More = all[:g.Limit], true
	}
	for _, p := range all {
		if g.KeysOnly {
			p.Value = ""
		}
		r.Pairs = append(r.Pairs, p)
	}
	return r
}
