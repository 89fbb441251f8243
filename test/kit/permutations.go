package kit

import "slices"

// Permutations returns every order of a few items, each in a new slice. A test that lists its
// inputs sorted passes even if the code forgets to sort them, or keeps only the last.
func Permutations[T any](items ...T) [][]T {
	if len(items) <= 1 {
		return [][]T{slices.Clone(items)}
	}
	var all [][]T
	for _, rest := range Permutations(items[1:]...) {
		for at := range items {
			all = append(all, slices.Insert(slices.Clone(rest), at, items[0]))
		}
	}
	return all
}
