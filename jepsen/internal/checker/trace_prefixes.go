package checker

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/jepsen/history"
)

// covers reports whether an attempt is for a prefix above name.
func covers(t *history.Attempt, name string) bool {
	return t.Prefix && name != t.Name && strings.HasPrefix(name, t.Name)
}

// attemptsByLock returns, for each name, its attempts and those for the prefixes above it. They all
// exclude each other and are served in arrival order, so they are checked as one lock.
func attemptsByLock(s *history.Trace) map[string][]history.Attempt {
	locks := make(map[string][]history.Attempt)
	for _, t := range s.Attempts {
		locks[t.Name] = append(locks[t.Name], t)
	}
	for _, t := range s.Attempts {
		if !t.Prefix {
			continue
		}
		for name := range locks {
			if covers(&t, name) {
				locks[name] = append(locks[name], t)
			}
		}
	}
	return locks
}

func byFrom(a, b history.Attempt) int { return cmp.Compare(a.From, b.From) }

// blockers returns the holds that keep the lock from being granted, sorted by From: its own, and
// those above and below it. If s1 holds p/a and s2 waits for p/, then p/b is unavailable too. So a
// hold below a common prefix counts for as long as that prefix is awaited. The wait alone does not
// count: it might be stuck.
func (j *lockChecker) blockers() []history.Attempt {
	all := slices.Clone(j.holders())
	if own := slices.IndexFunc(j.attempts, func(t history.Attempt) bool { return t.Name == j.name }); own >= 0 {
		for _, t := range j.trace.Attempts {
			if t.From > 0 && covers(&j.attempts[own], t.Name) {
				all = append(all, t)
			}
		}
	}
	for _, waits := range j.attempts {
		if !covers(&waits, j.name) {
			continue
		}
		until := cmp.Or(waits.From, waits.Left)
		for _, t := range j.trace.Attempts {
			if t.From > 0 && t.From < until && waits.Requested < t.To && covers(&waits, t.Name) {
				t.From, t.To = max(t.From, waits.Requested), min(t.To, until)
				all = append(all, t)
			}
		}
	}
	slices.SortFunc(all, byFrom)
	return all
}

// passesGate reports whether an attempt was nested in a lock below a requested prefix. It then goes
// ahead of the prefix, and of the requests that wait behind the prefix.
func (j *lockChecker) passesGate(t *history.Attempt) bool {
	return t.Within != "" && slices.ContainsFunc(j.attempts, func(prefix history.Attempt) bool {
		return covers(&prefix, t.Within) && prefix.Requested < t.From && t.Requested < prefix.Left
	})
}

// freezes reports whether t is a manual hold of a prefix that goes ahead of an earlier request: one
// below the prefix, or one for the prefix itself that is not manual too.
//
// An inner freeze and an etcd client keep their positions, unless another prefix had stopped them.
func (j *lockChecker) freezes(t, earlier *history.Attempt) bool {
	switch {
	case !t.Prefix || t.Person == "":
		return false
	case !covers(t, earlier.Name):
		return t.Name == earlier.Name && earlier.Person == ""
	case earlier.Revision || earlier.Prefix && earlier.Person != "":
		return slices.ContainsFunc(j.attempts, func(other history.Attempt) bool {
			return covers(&other, earlier.Name) && other.Requested < earlier.Requested+j.timeout &&
				earlier.Requested < other.Left+j.timeout
		})
	}
	return true
}

// isSpared reports whether a freeze, which arrived while t waited, held back an earlier request and
// had to let t start.
func (j *lockChecker) isSpared(t, earlier *history.Attempt) bool {
	return slices.ContainsFunc(j.attempts, func(freeze history.Attempt) bool {
		if !j.freezes(&freeze, earlier) || !covers(&freeze, t.Name) || freeze.Requested > t.From {
			return false
		}
		// The freeze can have arrived later than it was sent, by the same margin as any request.
		if t.Requested > min(freeze.Requested+j.timeout, cmp.Or(freeze.From, freeze.Left)) {
			return false
		}
		needed := j.neededBelow(&freeze, t.From)
		return needed[t.Within] || needed[t.With]
	})
}

// neededBelow returns the names for which the holders below a freeze waited, directly or through
// other requests, between its arrival and until.
func (j *lockChecker) neededBelow(freeze *history.Attempt, until int64) map[string]bool {
	needed := make(map[string]bool)
	for known := -1; known < len(needed); {
		known = len(needed)
		for _, t := range j.trace.Attempts {
			waited := t.Requested < min(until, freeze.Left) && cmp.Or(t.From, t.Left) > freeze.Requested
			if waited && (covers(freeze, t.Within) || needed[t.Within] || needed[t.With]) {
				needed[t.Name] = true
			}
		}
	}
	return needed
}
