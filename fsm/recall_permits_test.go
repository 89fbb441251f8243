package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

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
