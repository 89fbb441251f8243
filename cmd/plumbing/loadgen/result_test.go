package loadgen

import "testing"

// Latencies print with three digits and a unit, from in-memory locks to a slow cluster.
func TestThreeDigits(t *testing.T) {
	for ms, want := range map[float64]string{
		0: "0s", 0.000042: "42ns", 0.003136: "3.14µs", 0.9999: "1ms", 12.345: "12.3ms", 9876.5: "9.88s",
	} {
		if got := ThreeDigits(ms); got != want {
			t.Errorf("%v ms: %s, not %s", ms, got, want)
		}
	}
}
