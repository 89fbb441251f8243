package main

import (
	"context"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// replay returns a contender that reports these costs in rotation.
func replay(costs []float64) bench.Contender {
	n := 0
	return bench.Contender{Measure: func(context.Context) ([]float64, error) {
		n++
		return []float64{costs[(n-1)%len(costs)]}, nil
	}}
}

// A figure fails only if it is too low on every attempt and the baseline does not accept it.
func TestSlowdown(t *testing.T) {
	for name, c := range map[string]struct {
		before, now []float64
		low         bool
	}{
		"half as fast":                  {[]float64{1}, []float64{2}, true},
		"a little slower":               {[]float64{1}, []float64{1.3}, false},
		"half as fast, and accepted":    {[]float64{1}, []float64{2}, false},
		"while the machine was busy":    {[]float64{1}, []float64{1, 9, 1}, false},
		"in the first three runs":       {[]float64{1}, []float64{2, 2, 2, 1, 1, 1}, false},
		"as the machine becomes slower": {[]float64{1, 4, 16, 64}, []float64{2, 8, 32}, false},
	} {
		p := threshold{below: 0.7, accepted: map[string]float64{"half as fast, and accepted": 0.4}}
		rows, low, err := p.compare(t.Context(), []string{name}, 3, replay(c.before), replay(c.now))
		if err != nil || (low != nil) != c.low {
			t.Errorf("%s: too low: %v, %v\n%v", name, low, err, rows)
		}
	}
}

func TestBaseline(t *testing.T) {
	text, err := os.ReadFile("../../.ci/baseline")
	require.NoError(t, err)
	if b, err := parseBaseline(string(text)); err != nil || len(b.commit) != 40 {
		t.Errorf("got %+v, %v; want a whole commit ID", b, err)
	}
	if b, err := parseBaseline("# c\nabc\n0.5 | 1 client: cycles/s | two more fsyncs\n"); err != nil ||
		b.commit != "abc" || b.accepted["1 client: cycles/s"] != 0.5 {
		t.Errorf("got %+v, %v; want the commit abc, and one accepted ratio", b, err)
	}
	for _, wrong := range []string{"", "abc\n0.5 | 1 client: cycles/s", "abc\n0.5 | 2 clients | why",
		"abc\nhalf | 1 client: cycles/s | why"} {
		if _, err := parseBaseline(wrong); err == nil {
			t.Errorf("%q is accepted", wrong)
		}
	}
}
