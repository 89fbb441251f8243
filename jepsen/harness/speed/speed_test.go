package main

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"
)

// results returns a trial whose costs before and now are these, round by round.
func results(name string, before, now []float64) *trial {
	all := map[string][]float64{"before": before, "now": now}
	return &trial{[]figure{{name, true}}, func(_ context.Context, s *side, _ time.Duration) ([]float64, error) {
		next := all[s.name][0]
		all[s.name] = append(all[s.name][1:], next)
		return []float64{next}, nil
	}, false}
}

// A figure is only too low if it is so each time, and nobody has accepted it.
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
		p := plan{rounds: 3, below: 0.7, accepted: map[string]float64{"half as fast, and accepted": 0.4}}
		var out strings.Builder
		low, err := p.compare(t.Context(), results(name, c.before, c.now), &sides{{name: "before"}, {name: "now"}}, &out)
		if err != nil || (low != nil) != c.low {
			t.Errorf("%s: too low: %v, %v\n%s", name, low, err, &out)
		}
	}
}

func TestBaseline(t *testing.T) {
	text, err := os.ReadFile("../../../.ci/baseline")
	if err != nil {
		t.Fatal(err)
	}
	if b, err := parseBaseline(string(text)); err != nil || len(b.commit) != 40 {
		t.Errorf("%+v, %v", b, err)
	}
	if b, err := parseBaseline("# c\nabc\n0.5 | 1 client: cycles/s | two more fsyncs\n"); err != nil || b.commit != "abc" || b.accepted["1 client: cycles/s"] != 0.5 {
		t.Errorf("%+v, %v", b, err)
	}
	for _, wrong := range []string{"", "abc\n0.5 | 1 client: cycles/s", "abc\n0.5 | 2 clients | why", "abc\nhalf | 1 client: cycles/s | why"} {
		if _, err := parseBaseline(wrong); err == nil {
			t.Errorf("%q is accepted", wrong)
		}
	}
}
