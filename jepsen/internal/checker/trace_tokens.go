package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/internal/overlap"
	"github.com/lockd-io/lockd/jepsen/history"
)

// isDowngrade reports whether two attempts with one token are the same hold, before and after a
// downgrade.
func isDowngrade(a, b *history.Attempt) bool {
	return a.Client == b.Client && a.Name == b.Name && a.Shared != b.Shared
}

// tokenFindings checks that no token is used twice, and that an acquire's token exceeds the token
// of every hold that began before the request.
//
// This includes grants that were no longer valid when they were first checked: an acquire succeeds
// only if the lock is held at some point during the call.
func tokenFindings(s *history.Trace) []Finding {
	var granted, held []*history.Attempt
	for i := range s.Attempts {
		if t := &s.Attempts[i]; t.Token != 0 {
			granted = append(granted, t)
			if t.From > 0 {
				held = append(held, t)
			}
		}
	}
	slices.SortFunc(granted, func(a, b *history.Attempt) int { return cmp.Compare(a.Requested, b.Requested) })
	slices.SortFunc(held, func(a, b *history.Attempt) int { return cmp.Compare(a.From, b.From) })
	j := lockChecker{trace: s, seen: make(map[string]bool)}
	users := make(map[uint64]*history.Attempt)
	var all overlap.Checker[history.Attempt]
	for _, t := range granted {
		for ; len(held) > 0 && held[0].From < t.Requested; held = held[1:] {
			all.Add(claimOf(held[0]))
		}
		hold := claimOf(t)
		hold.Shared = false // other readers count too
		_, outranking := all.Check(hold)
		earlier := outranking.Record
		j.name = t.Name
		switch {
		case !t.Revision && users[t.Token] != nil && !isDowngrade(users[t.Token], t):
			j.add(users[t.Token], t, fmt.Sprintf("one token is used twice, for %q and %q", users[t.Token].Name, t.Name))
		case earlier != nil:
			j.add(earlier, t, fmt.Sprintf("%q gets a token that is not above an earlier one of %q", t.Name, earlier.Name))
		}
		if !t.Revision {
			users[t.Token] = t
		}
	}
	return j.found
}
