package checker

import (
	"github.com/lockd-io/lockd/jepsen/history"
)

// partition splits a history into parts that can be checked independently. Locks that were ever
// acquired together share a part. A session's end is in every part in which the session acquired a
// lock, so only the witness can detect that just some of a session's locks outlived it.
//
// Operations without a lock are omitted. The findings are operations on grants that were never
// issued.
func partition(h history.History) (all []history.History, found []Finding) {
	names := make(unionFind)
	for i := range h {
		all := h[i].Names()
		for _, name := range all {
			names.union(all[0], name)
		}
	}
	type ofSession struct{ session, grant uint64 }
	grants := make(map[ofSession]string)  // one name of each grant
	unanswered := make(map[uint64]string) // likewise for an acquire with an unknown outcome
	sessions := make(map[uint64]map[string]bool)
	for i := range h {
		if o := &h[i]; o.Kind == history.Acquire {
			root := names.find(o.Wants[0].Name)
			if sessions[o.Session] == nil {
				sessions[o.Session] = make(map[string]bool)
			}
			sessions[o.Session][root] = true
			switch {
			case o.Status == history.OK || o.Code == history.Abandoned:
				grants[ofSession{o.Session, o.Grant}] = root
			case o.Status == history.Unknown:
				unanswered[o.Session] = root
			}
		}
	}
	index := make(map[string]int)
	put := func(root string, o history.Op) {
		at, known := index[root]
		if !known {
			at = len(all)
			index[root] = at
			all = append(all, nil)
		}
		all[at] = append(all[at], o)
	}
	for i := range h {
		switch o := h[i]; o.Kind {
		case history.Acquire, history.Inspect:
			put(names.find(o.Names()[0]), o)
		case history.Release, history.Extend, history.Store, history.Loss:
			root, known := grants[ofSession{o.Session, o.Grant}]
			if !known {
				root, known = unanswered[o.Session]
			}
			switch {
			case known:
				put(root, o)
			case o.Status == history.OK:
				found = append(found, Finding{What: o.String() + ": that session was never given this grant", Ops: []int{o.ID}})
			}
		case history.Close, history.Ended:
			for root := range sessions[o.Session] {
				put(root, o)
			}
		case history.Open, history.Renew:
			// These concern no lock.
		}
	}
	return all, found
}

// A unionFind holds disjoint sets of names. It maps each name but the root to its parent.
type unionFind map[string]string

func (s unionFind) find(name string) string {
	for {
		up, known := s[name]
		if !known || up == name {
			return name
		}
		if next, known := s[up]; known {
			s[name] = next // path compression
		}
		name = up
	}
}

func (s unionFind) union(a, b string) {
	a, b = s.find(a), s.find(b)
	if a != b {
		s[b] = a
	}
}
