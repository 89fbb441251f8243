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
	return a.Client == b.Client && a.Name == b.Name && a.Shared != b.Shared && !a.Local && !b.Local
}

// tokenFindings checks that no token is used twice, and that an acquire's token exceeds the token
// of every hold that began before the request. For a local acquire, only conflicting holds count.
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
	users, names := make(map[uint64]*history.Attempt), make(map[string]overlap.Checker[history.Attempt])
	var all overlap.Checker[history.Attempt]
	for _, t := range granted {
		for ; len(held) > 0 && held[0].From < t.Requested; held = held[1:] {
			name := names[held[0].Name]
			name.Add(claimOf(held[0]))
			all.Add(claimOf(held[0]))
			names[held[0].Name] = name
		}
		hold, scope := claimOf(t), names[t.Name]
		if !t.Local {
			hold.Shared = false // other readers count too
			scope = all
		}
		_, outranking := scope.Check(hold)
		earlier := outranking.Record
		j.name = t.Name
		switch {
		case !t.Revision && users[t.Token] != nil && !isDowngrade(users[t.Token], t):
			j.add(users[t.Token], t, fmt.Sprintf("one token is used twice, for %q and %q", users[t.Token].Name, t.Name))
		case earlier == nil:
		case !t.Local:
			j.add(earlier, t, fmt.Sprintf("%q gets a token that is not above an earlier one of %q", t.Name, earlier.Name))
		case !wasForced(s, t) && !onOldLease(s, t):
			j.add(earlier, t, fmt.Sprintf("a local acquire of %q succeeds after a hold with a higher token", t.Name))
		}
		if !t.Revision {
			users[t.Token] = t
		}
	}
	return j.found
}

// wasForced reports whether an operator might have released an attempt's grant before it ended.
func wasForced(s *history.Trace, t *history.Attempt) bool {
	return slices.ContainsFunc(s.Events, func(e history.Event) bool {
		return e.Kind == history.Forced && t.Covers(e.Name) && t.GrantRequested() < e.To && e.From < t.Left
	})
}
