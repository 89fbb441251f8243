package harness

import "slices"

// Median is the middle one of some numbers; 0 if there is none.
func Median(all []float64) float64 {
	if len(all) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(all))
	return sorted[len(sorted)/2]
}

// Ratio is the median of the ratios of two services in each round.
func Ratio(all, others []float64) float64 {
	var ratios []float64
	for i := range min(len(all), len(others)) {
		ratios = append(ratios, all[i]/others[i])
	}
	return Median(ratios)
}
