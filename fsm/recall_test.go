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

// In random histories of a semaphore, enough holders are recalled, and the last one was needed.
//
//fault:semaphore-recalls-all
//fault:semaphore-recalls-too-few
func TestSemaphoreRecallsWhatIsNeeded(t *testing.T) {
	t.Parallel()
	const limit = 8
	for seed := range historyCount() / 3 {
		b, n := newHistory(t, seeded(seed), New, 0, 0), sender{session: 1}
		b.apply(0, api.Command{Op: api.OpOpen, Nonce: b.nonce(), TTL: api.Hour})
		for range 40 {
			b.apply(0, b.permitCommand(&n, limit))
			missing, askable := -limit, false
			for e := range b.s.queues.Ascend {
				missing += int(e.spec.Permits)
			}
			for g := range b.s.grants.Ascend {
				if l := b.s.listenerOf(g); l == nil || !l.recalled {
					missing += int(g.permits)
					askable = askable || l != nil
				}
			}
			if missing > 0 && askable {
				b.fail("seed %d: %d more permits must be recalled", seed, missing)
			}
			last := b.s.out[len(b.s.out)-1]
			if last.Kind == api.OutcomeRecall && missing+int(b.s.grant(n.session, last.Result.Grant).permits) <= 0 {
				b.fail("seed %d: grant %d is recalled needlessly", seed, last.Result.Grant)
			}
		}
	}
}

func (b *history) permitCommand(n *sender, limit api.Permits) api.Command {
	c := n.command(api.OpAcquire)
	switch held, waits := b.s.grantsOf(n.session), b.s.waitersOf(n.session); {
	case len(held) > 2 && b.oneIn(3):
		c.Op, c.Grant = api.OpRelease, anyOf(b, held...).id
	case len(waits) > 0 && b.oneIn(2):
		c.Op, c.Target = api.OpAbandon, anyOf(b, waits...).seq
	default:
		permits := anyOf[api.Permits](b, 1, 1, 1, 2, 3)
		c.Specs = []api.LockSpec{{Name: "x", Kind: api.KindSemaphore, Mode: api.Counted, Permits: permits, Limit: limit}}
		c.Wait = api.Forever
		c.Notify = !b.oneIn(5)
		c.MinHold = anyOf(b, 0, 0, api.Hour)
	}
	return c
}
