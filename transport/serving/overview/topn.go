package overview

import "iter"

// topN returns the n lowest wanted elements, sorted. It calls wanted only for elements that would
// make the cut.
func topN[T any](n int, all iter.Seq[T], order func(a, b T) int, wanted func(T) bool) []T {
	best := make([]T, 0, n+1)
	for e := range all {
		if len(best) == n && order(e, best[n-1]) >= 0 || !wanted(e) {
			continue
		}
		at := len(best)
		for at > 0 && order(e, best[at-1]) < 0 {
			at--
		}
		best = append(best, e)
		copy(best[at+1:], best[at:])
		best[at] = e
		best = best[:min(len(best), n)]
	}
	return best
}
