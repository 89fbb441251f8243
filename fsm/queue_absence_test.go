package fsm

import (
	"fmt"
	"testing"
)

// A session with more waits than one command may change is treated as connected.
func TestDisconnectIsBounded(t *testing.T) {
	for waits, want := range map[int]bool{disconnectedWaitsMax: true, disconnectedWaitsMax + 1: false} {
		s := New()
		play(t, s, "open a", "open b", "s1#1 acquire x", "s2 attach c secret=b")
		for i := range waits {
			play(t, s, fmt.Sprintf("s2#%d acquire x owner=%d wait=forever", i+1, i))
		}
		play(t, s, "s2 disconnect c")
		if s.View().Lock("x").Waiters[0].Disconnected != want {
			t.Errorf("with %d waits, disconnected is not %v", waits, want)
		}
	}
}
