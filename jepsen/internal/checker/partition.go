package checker

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A grantKey identifies a grant, or several that history.Validate has found interchangeable.
type grantKey struct{ session, id uint64 }

func grantOf(o *history.Op) grantKey { return grantKey{o.Session, o.Grant} }

// mayGrant reports whether o is an acquire that might have held its locks at some time.
func mayGrant(o *history.Op) bool {
	return o.Kind == history.Acquire && (o.Status == history.OK || o.Indeterminate() || o.Code == history.Abandoned)
}

// resolveGrants clears the grant IDs that no acquire of the same session has. Such an ID can only
// belong to an acquire that got no response, whose grant has the ID 0 in the model.
func resolveGrants(h history.History) history.History {
	issued := make(map[grantKey]bool)
	for i := range h {
		if mayGrant(&h[i]) {
			issued[grantOf(&h[i])] = true
		}
	}
	h = slices.Clone(h)
	for i := range h {
		if o := &h[i]; o.UsesGrant() && o.Code != history.NotHeld && !issued[grantOf(o)] {
			o.Grant = 0
		}
	}
	return h
}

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
	grants := make(map[grantKey]string) // one name of each grant
	sessions := make(map[uint64]map[string]bool)
	for i := range h {
		if o := &h[i]; o.Kind == history.Acquire {
			root := names.find(o.Wants[0].Name)
			if sessions[o.Session] == nil {
				sessions[o.Session] = make(map[string]bool)
			}
			sessions[o.Session][root] = true
			if mayGrant(o) {
				grants[grantOf(o)] = root
			}
		}
	}
	stages := stageLocks(h, grants)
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
		case history.Acquire, history.Inspect, history.Finish:
			put(names.find(o.Names()[0]), o)
		case history.Release, history.Extend, history.Store, history.Loss, history.Detach:
			root, known := grants[grantOf(&o)]
			switch {
			case known:
				put(root, o)
			case o.Status == history.OK:
				what := fmt.Sprintf("Client %d's %s succeeded at %s, but its session was never given that lock.",
					o.Client, o.Kind, instant(o.Return))
				found = append(found, Finding{What: what, Ops: []int{o.ID}})
			}
		case history.Lapse:
			if root, known := stages[o.Stage]; known {
				put(root, o)
			}
		case history.Close, history.Ended:
			for root := range sessions[o.Session] {
				put(root, o)
			}
		case history.Open, history.Renew, history.Kill:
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
