package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/internal/overlap"
	"github.com/lockd-io/lockd/jepsen/history"
)

// MutualExclusion finds holds of one exclusive lock that overlap, and tokens that do not increase.
// The next holder must have a higher token. The same client may repeat its token, because it can
// look at one grant several times. If any hold of a lock has a token, 0 is the lowest one. A
// finding names two holds by their positions, counted from 1.
func MutualExclusion(holds []history.Hold) (found []Finding) {
	sorted := slices.Clone(holds)
	slices.SortFunc(sorted, func(a, b history.Hold) int { return cmp.Compare(a.From, b.From) })
	hasTokens := make(map[string]bool)
	for _, h := range holds {
		hasTokens[h.Name] = hasTokens[h.Name] || h.Token != 0
	}
	locks := make(map[string]*overlap.Checker[history.Hold])
	for i := 0; i < len(sorted) && len(found) < findingsMax; i++ {
		after := &sorted[i]
		if locks[after.Name] == nil {
			locks[after.Name] = new(overlap.Checker[history.Hold])
		}
		// A hold includes the instant of its last check.
		end := min(after.To, overlap.Open-1) + 1
		hold := overlap.Hold[history.Hold]{
			Record: after, From: after.From, To: end, Token: after.Token, Tokenless: !hasTokens[after.Name],
		}
		overlapping, outranking := locks[after.Name].Check(hold)
		locks[after.Name].Add(hold)
		longest, before := overlapping.Record, outranking.Record
		positions := func(other *history.Hold) []int {
			return []int{1 + slices.Index(holds, *after), 1 + slices.Index(holds, *other)}
		}
		switch {
		case longest != nil && longest.Client != after.Client:
			found = append(found, Finding{Ops: positions(longest), What: fmt.Sprintf(
				"client %d was sure of %s (token %d) until %.4f s, and client %d (token %d) from %.4f s",
				longest.Client, lockOf(after), longest.Token, seconds(longest.To),
				after.Client, after.Token, seconds(after.From))})
		case before != nil && (before.Token > after.Token || before.Client != after.Client):
			found = append(found, Finding{Ops: positions(before), What: fmt.Sprintf(
				"client %d held %s with token %d, and client %d later, with token %d",
				before.Client, lockOf(after), before.Token, after.Client, after.Token)})
		}
	}
	return found
}

func lockOf(h *history.Hold) string {
	if h.Name == "" {
		return "the lock"
	}
	return fmt.Sprintf("the lock %q", h.Name)
}

func seconds(ns int64) float64 { return float64(ns) / 1e9 }
