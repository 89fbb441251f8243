package fsm

import (
	"fmt"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// At the first level a waiter with a low limit blocks the queue. Raising the level must grant the
// waiters behind it, or the state would violate I2 and its snapshot would be rejected.
func TestRaiseStartsYielding(t *testing.T) {
	s := NewAt(api.LevelFirst)
	behind := play(t, s, "open a", "s1#1 acquire pool permits=3 limit=6",
		"s1#2 acquire pool permits=1 limit=2 wait=forever", "s1#3 acquire pool permits=1 limit=6 wait=forever")
	apply(s, api.Command{Op: api.OpLevel, Nonce: api.Nonce{Lo: 1}, Level: api.LevelSecond})
	require.NoError(t, s.Check())
	if l := s.View().Lock("pool"); behind.Status != api.StatusQueued || l.Holds != 2 || l.Waits != 1 {
		t.Errorf("%v, and then %+v", behind.Status, l)
	}
}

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
