package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/test/kit"
)

// listeningReaders gives sessions 1 and 2 n shared grants of one lock, which accept recalls.
func (c *costs) listeningReaders(n int) {
	for i := range n {
		c.do(api.Command{
			Op: api.OpAcquire, Session: api.SessionID(1 + i%2), Owner: fmt.Sprint(i), Specs: names(1, api.Shared), Notify: true,
		})
	}
}

// Recalling many grants takes bounded entries and linear work.
func TestRecallsScale(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	const holders = 30_000
	c, total := newCosts(), 0
	c.listeningReaders(holders)
	apply := func(all ...api.Command) {
		c.do(all...)
		require.LessOrEqual(t, c.s.Steps(), StepsMax)
		total += c.s.Steps()
	}
	apply(api.Command{Op: api.OpAcquire, Session: 3, Specs: names(1, api.Exclusive), Wait: api.Forever})
	for at, due := c.s.NextDeadline(); due && at <= c.s.now; at, due = c.s.NextDeadline() {
		apply()
	}
	wantPrinted(t, fmt.Sprint(holders, 0), c.s.listeners.Len(), c.s.unrecalled.Len())
	require.NoError(t, c.s.Check())
	require.LessOrEqual(t, total/holders, 50, "steps for each holder")
}

// TestCheckRecalls violates each part of I14. Check must report it.
func TestCheckRecalls(t *testing.T) {
	for name, violate := range map[string]func(s *State){
		"no grant":    func(s *State) { s.listeners.ReplaceOrInsert(&listener{GrantRef: api.GrantRef{Grant: 9}}) },
		"no index":    func(s *State) { s.unrecalled = ordered.New(heldNameLess) },
		"stale index": func(s *State) { s.unrecalled.ReplaceOrInsert(heldName{name: "q"}) },
		"no recall": func(s *State) {
			g := firstGrant(s, "wanted")
			s.addListener(&listener{GrantRef: g.ref()}, []*grant{g})
		},
	} {
		s := New()
		play(t, s, "open a", "open b", "s1#1 acquire wanted", "s2#1 acquire wanted wait=forever", "s1#2 acquire x notify")
		violate(s)
		require.ErrorContains(t, s.Check(), "I14:", name)
	}
}
