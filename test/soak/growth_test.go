package soak

import (
	"slices"
	"testing"
)

// A tolerance is the growth that noise can explain: a share of the earlier level, plus a constant.
type tolerance struct{ share, constant float64 }

// levels returns the lower quartiles of the third and the last quarter of the samples. Garbage,
// snapshots and a busy host only add to a measurement, whereas a leak raises its low values too.
func levels(samples []float64) (earlier, later float64) {
	lowerQuartile := func(part []float64) float64 {
		return slices.Sorted(slices.Values(part))[len(part)/4]
	}
	n := len(samples)
	return lowerQuartile(samples[n/2 : n*3/4]), lowerQuartile(samples[n*3/4:])
}

func (t tolerance) exceeded(earlier, later float64) bool {
	return later > earlier*(1+t.share)+t.constant
}

func TestGrowth(t *testing.T) {
	for _, c := range []struct {
		name  string
		value func(i int) int
		grows bool
	}{
		{"a buffer that fills", func(i int) int { return min(i, 190) }, false},
		{"garbage", func(i int) int { return 100 + i%20*5 }, false},
		{"a burst at the end", func(i int) int { return 100 + i/380*1000 }, false},
		{"a leak beneath garbage", func(i int) int { return 100 + i%20*5 + i/10 }, true},
		{"a leak that starts late", func(i int) int { return max(i, 280) }, true},
	} {
		samples := make([]float64, 400)
		for i := range samples {
			samples[i] = float64(c.value(i))
		}
		if got := (tolerance{share: 0.03}).exceeded(levels(samples)); got != c.grows {
			t.Errorf("%s: grows = %v", c.name, got)
		}
	}
}
