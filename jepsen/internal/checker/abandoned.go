package checker

import (
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// abandonedGrant plus an abandoned acquire's ID identifies the grant that the acquire might have
// received. It is higher than any grant ID that a service issues.
const abandonedGrant = 1 << 63

// splitAbandoned replaces each abandoned acquire with two operations: an acquire that succeeds if
// it can, and a release. Both take effect, in either order, between the acquire's call and the
// response to its withdrawal, if any. If the release comes first, the acquire gets nothing.
func splitAbandoned(h history.History) history.History {
	next := 0
	for i := range h {
		next = max(next, h[i].ID+1)
	}
	all := make(history.History, 0, len(h))
	for _, o := range h {
		if o.Kind != history.Acquire || o.Code != history.Abandoned {
			all = append(all, o)
			continue
		}
		o.Grant = abandonedGrant + uint64(o.ID)
		release := o
		release.ID, release.Kind = next, history.Release
		next++
		all = append(all, o, release)
	}
	return all
}

// withoutAbandoned removes the abandoned acquires from a part, except those that an inspection
// might have seen: their session appeared with a token that no response contains. If the result is
// linearizable then so is the part, because an acquire that is released immediately changes
// nothing. The result is nearly always linearizable, and much faster to search.
func withoutAbandoned(part history.History) history.History {
	answered := make(map[uint64]bool)
	for i := range part {
		for _, token := range part[i].Tokens {
			answered[token] = true
		}
	}
	seen := make(map[uint64]bool)
	for i := range part {
		for _, h := range part[i].Holders {
			if !answered[h.Token] {
				seen[h.Session] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(part), func(o history.Op) bool {
		return o.Code == history.Abandoned && !seen[o.Session]
	})
}

// addAbandoned records that an abandoned acquire might hold its locks until it is withdrawn. It
// returns the withdrawal, or nil if the withdrawal's position is unknown.
func (w *witness) addAbandoned(o *history.Op) (withdrawal *history.Op) {
	given, release := *o, *o
	given.Status, given.Grant = history.Unknown, abandonedGrant+uint64(o.ID)
	release.Kind, release.Grant = history.Release, given.Grant
	w.unknown = append(w.unknown, &given)
	w.noteUncertain(o)
	if o.At == nil || o.Status == history.Unknown {
		w.unknown = append(w.unknown, &release)
		return nil
	}
	return &release
}

// applyAbandon releases an abandoned acquire's grant, and prevents a later one.
func (w *witness) applyAbandon(release *history.Op) {
	w.step(release)
	w.unknown = slices.DeleteFunc(w.unknown, func(u *history.Op) bool { return u.Grant == release.Grant })
}
