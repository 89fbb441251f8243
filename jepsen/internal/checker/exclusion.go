package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/internal/overlap"
	"github.com/lockd-io/lockd/jepsen/history"
)

// MutualExclusion finds overlapping leases and tokens that do not increase. The next holder must
// have a higher token. The same client may repeat its token, because several leases can belong to
// one hold.
func MutualExclusion(leases []history.LocalLease) (found []Finding) {
	sorted := slices.Clone(leases)
	slices.SortFunc(sorted, func(a, b history.LocalLease) int { return cmp.Compare(a.From, b.From) })
	var holds overlap.Checker[history.LocalLease]
	for i := 0; i < len(sorted) && len(found) < findingsMax; i++ {
		after := &sorted[i]
		// A lease includes the instant of its last check.
		end := min(after.To, overlap.Open-1) + 1
		hold := overlap.Hold[history.LocalLease]{Record: after, From: after.From, To: end, Token: after.Token}
		overlapping, outranking := holds.Check(hold)
		holds.Add(hold)
		longest, before := overlapping.Record, outranking.Record
		switch {
		case longest != nil && longest.Client != after.Client:
			found = append(found, Finding{What: fmt.Sprintf(
				"client %d was sure of the lock (token %d) until %.4f s, and client %d (token %d) from %.4f s",
				longest.Client, longest.Token, seconds(longest.To), after.Client, after.Token, seconds(after.From))})
		case before != nil && (before.Token > after.Token || before.Client != after.Client):
			found = append(found, Finding{What: fmt.Sprintf(
				"client %d held the lock with token %d, and client %d later, with token %d",
				before.Client, before.Token, after.Client, after.Token)})
		}
	}
	return found
}

func seconds(ns int64) float64 { return float64(ns) / 1e9 }
