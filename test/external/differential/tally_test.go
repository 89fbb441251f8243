//go:build external

package differential

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// reasonsShown is how many of the most frequent reasons a report lists.
const reasonsShown = 40

// A tally counts inputs.
type tally struct {
	inputs  int
	failed  int // accepted, with an error as the last reply
	refused int
	reasons map[string]int
}

// details matches the parts of a refusal that vary with the input.
var details = regexp.MustCompile(`\b\d+\b`)

func (y *tally) add(o outcome) {
	y.inputs++
	switch {
	case o.refusal != "":
		if y.reasons == nil {
			y.reasons = map[string]int{}
		}
		y.refused++
		y.reasons[details.ReplaceAllString(o.refusal, "N")]++
	case o.replies[len(o.replies)-1].isError():
		y.failed++
	}
}

// report prints the share of refusals, and checks that the node has logged them. The test fails
// unless both servers ran at least this share of the inputs without an error, because a server
// that refuses everything never differs.
func (c *comparison) report(succeededMin float64) {
	c.t.Helper()
	y := c.tally
	share := func(n int) float64 { return float64(n) / float64(y.inputs) }
	c.t.Logf("%d inputs: %d refused (%.2f%%), %d errors in both (%.2f%%)",
		y.inputs, y.refused, 100*share(y.refused), y.failed, 100*share(y.failed))
	reasons := slices.SortedFunc(maps.Keys(y.reasons), func(a, b string) int {
		return cmp.Or(y.reasons[b]-y.reasons[a], strings.Compare(a, b))
	})
	for _, reason := range reasons[:min(len(reasons), reasonsShown)] {
		c.t.Logf("%7d %q", y.reasons[reason], reason)
	}
	require.GreaterOrEqual(c.t, share(y.inputs-y.refused-y.failed), succeededMin, "too few inputs succeeded")
	if slices.ContainsFunc(reasons, func(reason string) bool { return strings.HasPrefix(reason, "LOCKD") }) {
		// The node limits the rate of these lines, so there is not one for each refusal.
		kit.WaitFor(c.t, "a refusal in the node's log", func() bool {
			return strings.Contains(c.node.Latest().Output(), "refused a Redis client's request")
		})
	}
}
