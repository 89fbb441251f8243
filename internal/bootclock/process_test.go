package bootclock

import (
	"testing"
	"time"
)

func TestClocksDoNotFall(t *testing.T) {
	for _, now := range []func() time.Duration{System(), processClock()} {
		if a, b := now(), now(); a < 0 || b < a {
			t.Errorf("%v, then %v", a, b)
		}
	}
}
