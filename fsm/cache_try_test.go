package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// TestTriesSeeThroughCaches sends tries to a state with cached grants, whose holders then respond
// in any order. Without any time passing, each try must get the same result as in a second state,
// in which the holders responded first. Waiters that arrive after the tries must change nothing.
func TestTriesSeeThroughCaches(t *testing.T) {
	t.Parallel()
	parked := 0
	for seed := range *historySeeds * 3 {
		b := newHistory(t, seeded(seed), New, 0, withTinyBudgets)
		responses := b.holdCached()
		tries := b.tries()

		twin := newHistory(t, seeded(seed), New, 0, withTinyBudgets)
		twin.holdCached()
		twin.s.budget = standardSteps
		twin.apply(0, responses...)
		twin.apply(0, tries...)

		b.apply(0, tries...)
		parked += b.s.tries.Len()
		b.apply(0, b.lateWaiters()...)
		for left := responses; len(left) > 0; {
			n := 1 + b.intN(len(left))
			b.apply(0, left[:n]...)
			left = left[n:]
		}
		b.finishBacklog()
		for _, c := range tries {
			id := commandID{c.Session, c.Seq}
			if got, want := b.recalls.results[id].Status, twin.recalls.results[id].Status; got != want {
				b.fail("seed %d: %v gets %v, want %v\ntries: %+v\nresponses: %+v", seed, id, got, want, tries, responses)
			}
		}
	}
	if parked < *historySeeds/4 {
		t.Errorf("only %d tries have waited", parked)
	}
}

// holdCached makes three sessions hold locks, mostly cached. It returns their responses to recalls.
func (b *history) holdCached() (responses []api.Command) {
	b.senders, b.on = nil, b.on|withPrefixes
	for range 5 {
		b.senders = append(b.senders, new(sender))
		responses = append(responses, b.senders[len(b.senders)-1].open(b.nonce(), api.Hour))
	}
	budget := b.s.budget
	b.s.budget = standardSteps
	b.apply(0, responses...)
	var acquires []api.Command
	for i := range 1 + b.intN(6) {
		c := b.senders[b.intN(3)].command(api.OpAcquire)
		c.Specs = []api.LockSpec{b.cacheableLock()}
		c.Owner = fmt.Sprint(i)
		c.Cache = anyOf[uint32](b, 0, 16, 16, 16, 16)
		acquires = append(acquires, c)
	}
	for _, c := range acquires {
		if b.s.Admits(&c) {
			b.apply(0, c)
		}
	}
	b.s.budget, responses = budget, nil
	for _, n := range b.senders[:3] {
		isOrdinary := func(g *grant) bool { return !b.s.listenerOf(g).isCached() }
		if !slices.ContainsFunc(b.s.grantsOf(n.session), isOrdinary) && b.oneIn(2) {
			responses = append(responses, n.command(api.OpClose))
			continue
		}
		for _, g := range b.s.grantsOf(n.session) {
			if c := n.command(anyOf(b, api.OpRelease, api.OpRelease, api.OpKeep)); !isOrdinary(g) {
				c.Grant, c.Mark = g.id, 1
				if c.Op == api.OpKeep {
					c.Token = g.token
				}
				responses = append(responses, c)
			}
		}
	}
	for i := range responses {
		k := b.intN(i + 1)
		responses[i], responses[k] = responses[k], responses[i]
	}
	return responses
}

// tries returns up to three tries. One for any of its names comes alone: which one it gets depends
// on the order of the responses.
func (b *history) tries() (all []api.Command) {
	count := anyOf(b, 1, 1, 2, 3)
	for i := range count {
		c := b.senders[3].command(api.OpAcquire)
		for range anyOf(b, 1, 2, 3) {
			w := b.cacheableLock()
			if b.oneIn(3) {
				w = prefixSpec(anyOf(b, "a/", "a/", "a/b/", "y/"))[0]
			}
			if !clashes(c.Specs, w) {
				c.Specs = append(c.Specs, w)
			}
		}
		c.Owner = fmt.Sprint(i)
		if count == 1 && b.oneIn(4) {
			c.Need = 1
		}
		all = append(all, c)
	}
	return all
}

func (b *history) lateWaiters() (all []api.Command) {
	for i := range b.intN(4) {
		c := b.senders[4].command(api.OpAcquire)
		c.Specs = []api.LockSpec{b.cacheableLock()}
		c.Owner = fmt.Sprint(i)
		c.Wait = api.Forever
		all = append(all, c)
	}
	return all
}

// A try that cannot join the queue must not report that the lock is in use.
func TestTryAtWaitLimit(t *testing.T) {
	s := New()
	play(t, s, "open a", "open b", "s1#1 acquire x cache=16")
	for i := range api.OwnerWaitersMax {
		wantPrinted(t, "queued", play(t, s, fmt.Sprintf("s2#%d acquire x", i+1)).Status)
	}
	wantPrinted(t, "limit", play(t, s, fmt.Sprintf("s2#%d acquire x", api.OwnerWaitersMax+1)).Status)
}
