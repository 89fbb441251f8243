package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// MutualExclusion finds overlapping leases and tokens that do not increase. The next holder must
// have a higher token. The same client may repeat its token, because several leases can belong to
// one hold.
func MutualExclusion(leases []history.LocalLease) (found []Finding) {
	sorted := slices.Clone(leases)
	slices.SortFunc(sorted, func(a, b history.LocalLease) int { return cmp.Compare(a.From, b.From) })
	var longest history.LocalLease
	if len(sorted) > 0 {
		longest = sorted[0]
	}
	for i := 1; i < len(sorted) && len(found) < findingsMax; i++ {
		before, after := sorted[i-1], sorted[i]
		switch {
		case longest.To >= after.From && longest.Client != after.Client:
			found = append(found, Finding{What: fmt.Sprintf(
				"client %d was sure of the lock (token %d) until %.4f s, and client %d (token %d) from %.4f s",
				longest.Client, longest.Token, seconds(longest.To), after.Client, after.Token, seconds(after.From))})
		case before.Token > after.Token || before.Token == after.Token && before.Client != after.Client:
			found = append(found, Finding{What: fmt.Sprintf(
				"client %d held the lock with token %d, and client %d later, with token %d",
				before.Client, before.Token, after.Client, after.Token)})
		}
		// Compare against the lease that ends last so far. Leases are sorted by From, and a long
		// one can outlast shorter ones that began later.
		if after.To > longest.To {
			longest = after
		}
	}
	return found
}

func seconds(ns int64) float64 { return float64(ns) / 1e9 }
