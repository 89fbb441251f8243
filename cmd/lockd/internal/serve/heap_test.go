package serve

import "testing"

func TestLargeHeapsGrowLess(t *testing.T) {
	for live, want := range map[uint64]int{0: 100, 80 << 20: 100, 100 << 20: 80, 160 << 20: 50, 1 << 40: 50} {
		if got := gcPercent(live); got != want {
			t.Errorf("%d live bytes: GOGC is %d, want %d", live, got, want)
		}
	}
}
