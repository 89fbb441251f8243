package fsm

import (
	"fmt"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

func TestYieldingIsBounded(t *testing.T) {
	for waiters, want := range map[int]api.Status{yieldingMax: api.StatusOK, yieldingMax + 1: api.StatusBusy} {
		s := New()
		play(t, s, "open a", "open b", "s1#1 acquire pool permits=3 limit=6")
		for i := range waiters {
			play(t, s, fmt.Sprintf("s2#%d acquire pool permits=1 limit=2 wait=forever", i+1))
		}
		if got := play(t, s, "s1#2 acquire pool permits=1 limit=6").Status; got != want {
			t.Errorf("behind %d waiters: %v", waiters, got)
		}
	}
}
