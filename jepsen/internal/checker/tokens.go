package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// tokensPerName reports whether a history's service promises less than one sequence of tokens.
func tokensPerName(h history.History) bool {
	order := h.TokenOrder()
	return order == history.PerName || order == history.AcrossNames
}

// A draw is an acquire's token for one of its locks, or 0 if no response reported it.
type draw struct {
	*history.Op
	want  history.LockSpec
	token uint64
}

// staleTokens finds tokens that do not exceed one that was returned before they were requested, as
// the history's TokenOrder promises. The search compares only the tokens of one part, and without
// one sequence, not all of those.
func staleTokens(h history.History) (found []Finding) {
	order := h.TokenOrder()
	if order == "" {
		return nil
	}
	scope := func(d draw) string {
		if order == history.PerName {
			return d.want.Name
		}
		return ""
	}
	returned := drawsOf(h)
	fresh := withoutReentrant(returned)
	returned = append(returned, parkedDraws(h)...)
	slices.SortStableFunc(returned, func(a, b draw) int { return cmp.Compare(a.End(), b.End()) })
	highest := make(map[string]draw)
	for _, d := range fresh {
		for ; returned[0].End() < d.Call; returned = returned[1:] { // d itself has not returned
			if r := returned[0]; r.token > highest[scope(r)].token {
				highest[scope(r)] = r
			}
		}
		if earlier := highest[scope(d)]; d.token != 0 && d.token <= earlier.token {
			what := fmt.Sprintf("A fencing token was not higher than an earlier one. Client %d got token %d for %q at %s. "+
				"Yet client %d asked for %q later, and got token %d.",
				earlier.Client, earlier.token, earlier.want.Name, instant(earlier.Return), d.Client, d.want.Name, d.token)
			found = append(found, Finding{What: what, Ops: []int{d.ID, earlier.ID}})
		}
	}
	return found
}

// drawsOf returns the draws of all acquires that might have been granted, in the order of calls.
func drawsOf(h history.History) (all []draw) {
	for i := range h {
		o := &h[i]
		if !mayGrant(o) {
			continue
		}
		for j, want := range o.Wants {
			d := draw{Op: o, want: want}
			if len(o.Tokens) > 0 {
				d.token = o.Tokens[j]
			}
			all = append(all, d)
		}
	}
	slices.SortStableFunc(all, func(a, b draw) int { return cmp.Compare(a.Call, b.Call) })
	return all
}

// parkedDraws returns the tokens with which inspections saw parked grants. If a worker's failure
// has parked one, no other response has its token.
func parkedDraws(h history.History) (all []draw) {
	for i := range h {
		for _, holder := range h[i].Holders {
			if holder.Stage != 0 {
				all = append(all, draw{&h[i], history.LockSpec{Name: h[i].Name}, holder.Token})
			}
		}
	}
	return all
}

// withoutReentrant omits the draws that might repeat the token of their owner's earlier acquire.
func withoutReentrant(all []draw) (fresh []draw) {
	type hold struct {
		session, token uint64
		owner, name    string
	}
	seen := make(map[hold]bool)
	for _, d := range all {
		same, unknown := hold{d.Session, d.token, d.Owner, d.want.Name}, hold{d.Session, 0, d.Owner, d.want.Name}
		if d.want.Mode == history.Permits || !seen[same] && !seen[unknown] {
			fresh = append(fresh, d)
		}
		seen[same] = true
	}
	return fresh
}
