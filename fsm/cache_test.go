package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/test/kit"
)

// cache makes sessions 1 and 2 cache n grants.
func (c *costs) cache(n int, specs func(i int) []api.LockSpec) {
	for i := range n {
		c.do(api.Command{
			Op: api.OpAcquire, Session: api.SessionID(1 + i%2), Owner: fmt.Sprint(i), Specs: specs(i), Cache: api.BlockMin,
		})
	}
}

// Recalling many grants, and ending them, takes bounded entries and linear work.
func TestRecallsScale(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	holders := kit.Size(100_000, 10_000)
	reader := func(int) []api.LockSpec { return names(1, api.Shared) }
	for name, row := range map[string]struct {
		held   func(i int) []api.LockSpec
		wanted []api.LockSpec
		wait   api.Duration
		copies int
	}{
		"writer":           {reader, names(1, api.Exclusive), api.Forever, 1},
		"prefix":           {nameBelow, prefixSpec("p/"), api.Forever, 1},
		"tries":            {reader, names(1, api.Exclusive), 0, holders / 4},
		"tries for prefix": {nameBelow, prefixSpec("p/"), 0, holders / 4},
	} {
		t.Run(name, func(t *testing.T) {
			c, total := newCosts(), 0
			c.cache(holders, row.held)
			apply := func(all ...api.Command) {
				c.do(all...)
				total += c.s.Steps()
				if c.s.Steps() > StepsMax {
					t.Fatalf("an entry takes %d steps", c.s.Steps())
				}
			}
			finish := func() {
				for at, due := c.s.NextDeadline(); due && at <= c.s.now; at, due = c.s.NextDeadline() {
					apply()
				}
			}
			for i := range row.copies {
				apply(api.Command{Op: api.OpAcquire, Session: 3, Owner: fmt.Sprint(i), Specs: row.wanted, Wait: row.wait})
			}
			finish()
			wantPrinted(t, fmt.Sprint(holders, row.copies, 0), c.s.cached.Len(), c.s.parked.Len(), c.s.unrecalled.Len())
			c.s.now = c.s.now.Add(api.RecallTimeout)
			finish()
			wantPrinted(t, "1 0", c.s.grants.Len(), c.s.parked.Len())
			require.NoError(t, c.s.Check())
			if each := total / (holders + row.copies); each > 150 {
				t.Errorf("%d steps for each holder and waiter", each)
			}
		})
	}
}

// An identity that has used up its quota still gets its locks, and others can still cache.
func TestCachedQuota(t *testing.T) {
	s := New()
	for i, identity := range []string{"greedy", "modest"} {
		apply(s, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(i + 1)}, TTL: api.Hour, Identity: identity})
	}
	s.quotas.Add(s.session(1).identity, quota.Cached, quota.Share(0, quota.CachedMax)-1)
	last, beyond := play(t, s, "s1#1 acquire a cache=16"), play(t, s, "s1#2 acquire b cache=16")
	wantPrinted(t, "16 ok 0", last.BlockSize(), beyond.Status, beyond.BlockSize())
	again, other := play(t, s, "s1#3 release g1", "s1#4 acquire c cache=16"), play(t, s, "s2#1 acquire d cache=16")
	wantPrinted(t, "16 16", again.BlockSize(), other.BlockSize())
	if percent, limit := s.Fullest(); percent > 0 {
		t.Errorf("got %d %% of %s; want no limit in use", percent, limit)
	}
}

// The last exact tokens are left to ordinary grants.
func TestBlocksStopAtCeiling(t *testing.T) {
	s := New()
	s.lastToken = blockTokensMax - 1
	last, beyond := play(t, s, "open a", "s1#1 acquire a cache=16"), play(t, s, "s1#2 acquire b cache=16")
	wantPrinted(t, "16 ok 0 true", last.BlockSize(), beyond.Status, beyond.BlockSize(), beyond.Token == last.Token+16)
	restored(t, s)
}

// TestCheckRecalls violates each invariant of recalls. Check must report the right one.
func TestCheckRecalls(t *testing.T) {
	of := func(s *State, name string) *listener { return s.listenerOf(firstGrant(s, name)) }
	for name, c := range map[string]struct {
		invariant string
		violate   func(s *State)
	}{
		"no grant": {"I16", func(s *State) {
			s.listeners.ReplaceOrInsert(&listener{GrantRef: api.GrantRef{Grant: 9}})
		}},
		"no index":       {"I16", func(s *State) { s.unrecalled = ordered.New(heldNameLess) }},
		"stale index":    {"I16", func(s *State) { s.cached.ReplaceOrInsert(heldName{name: "q"}) }},
		"no recall":      {"I16", func(s *State) { s.lock("idle").named = true }},
		"no deadline":    {"I17", func(s *State) { of(s, "x").deadline = 0 }},
		"large block":    {"I17", func(s *State) { of(s, "x").tokens = api.BlockMax + 1 }},
		"unissued block": {"I3", func(s *State) { of(s, "idle").tokens++ }},
		"unknown try":    {"I5", func(s *State) { s.tries = ordered.New(queueLess) }},
	} {
		s := New()
		play(t, s, "open a", "open b", "s1#1 acquire x cache=16", "s2#1 acquire x", "s1#2 acquire idle cache=16")
		c.violate(s)
		if err := s.Check(); err == nil || !strings.Contains(err.Error(), c.invariant+":") {
			t.Errorf("%s: Check reports %v, not %s", name, err, c.invariant)
		}
	}
}

// A try's wakeup can be deferred. An upgrade must not deadlock with one that is about to fail.
func TestUpgradePassesTry(t *testing.T) {
	s := New()
	play(t, s, "open a", "open b", "s1#1 acquire x mode=shared cache=16", "s2#1 acquire x mode=shared",
		"s2#2 acquire x converts=g2")
	s.budget.entry, s.budget.command = 0, 0
	out := s.Apply(s.applied+1, 1, &Entry{Commands: []api.Command{
		parseCommand(t, "s1#2 keep g1 token=t1"), parseCommand(t, "s1#3 acquire x converts=g1 wait=forever"),
	}})
	wantPrinted(t, "ok queued", out[0].Result.Status, out[1].Result.Status)
	s.budget = standardSteps
	wantPrinted(t, "ok 0 1", play(t, s, "s2#3 release g2").Status, s.parked.Len(), s.grants.Len())
}
