package wait

import (
	"testing"
	"time"
)

// Wherever a loop starts, it soon wakes at multiples of its period, and no delay is much shorter.
func TestTicksAlign(t *testing.T) {
	const work = time.Millisecond
	for start := time.Duration(0); start < 2*Beat; start += 7 * time.Millisecond {
		now := start
		for range tickSlack + 1 {
			delay := tickAt(now+work, Beat)
			if delay > Beat || delay < Beat-Beat/tickSlack {
				t.Fatalf("a delay of %v at %v", delay, now)
			}
			now += work + delay
		}
		if now%Beat != 0 {
			t.Errorf("a loop that began at %v wakes at %v", start, now)
		}
	}
}
