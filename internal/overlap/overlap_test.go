package overlap

import (
	"math/rand/v2"
	"testing"
)

// A Checker finds a conflict exactly if a comparison with every earlier hold does.
func TestCheckerAgreesWithAllPairs(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		var c Checker[int]
		var earlier []Hold[int]
		for i := range 6 {
			h := Hold[int]{
				Record: &i, From: int64(i), To: int64(i + rng.IntN(4)), Token: uint64(i + rng.IntN(4)),
				Tokenless: rng.IntN(4) == 0, Shared: rng.IntN(2) == 0,
			}
			var overlapped, outranked bool
			for _, e := range earlier {
				if e.Shared && h.Shared {
					continue
				}
				overlapped = overlapped || e.To > h.From
				outranked = outranked || !e.Tokenless && !h.Tokenless && e.Token >= h.Token
			}
			overlapping, outranking := c.Check(h)
			if (overlapping.Record != nil) != overlapped || (outranking.Record != nil) != outranked {
				t.Fatalf("%+v after %+v: overlapped by %+v, outranked by %+v", h, earlier, overlapping, outranking)
			}
			c.Add(h)
			earlier = append(earlier, h)
		}
	}
}
