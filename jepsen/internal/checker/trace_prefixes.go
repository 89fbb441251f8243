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
