// Package orders gives a test its inputs in every order. A table that lists them sorted, or with
// the answer in the middle, passes even if the code forgets to sort them or keeps only the last.
package orders

import "slices"

// Of returns every permutation of a few items. Each is a new slice.
func Of[T any](items ...T) [][]T {
	if len(items) <= 1 {
		return [][]T{slices.Clone(items)}
	}
	var all [][]T
	for _, rest := range Of(items[1:]...) {
		for at := range items {
			all = append(all, slices.Insert(slices.Clone(rest), at, items[0]))
		}
	}
	return all
}
