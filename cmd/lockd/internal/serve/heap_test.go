package serve

import "testing"

func TestLargeHeapsGrowLess(t *testing.T) {
	for live, want := range map[uint64]int{0: 200, 32 << 20: 100, 40 << 20: 80, 64 << 20: 50, 1 << 40: 50} {
		if got := gcPercent(live); got != want {
			t.Errorf("%d live bytes: GOGC is %d, want %d", live, got, want)
		}
	}
}
