package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
)

func prefixSpec(prefix string) []api.LockSpec {
	return []api.LockSpec{{Name: prefix, Kind: api.KindPrefix, Mode: api.Exclusive}}
}

// nameBelow returns the nth name below "p/".
func nameBelow(n int) []api.LockSpec {
	return []api.LockSpec{{Name: fmt.Sprintf("p/%06d", n), Kind: api.KindLock, Mode: api.Exclusive}}
}

// holdBelow has sessions 1 and 2 hold n names below "p/", and returns their releases in random
// order.
func (c *costs) holdBelow(n int) (releases []api.Command) {
	for i := range n {
		id := api.SessionID(1 + i%2)
		g := c.do(api.Command{Op: api.OpAcquire, Session: id, Specs: nameBelow(i)}).Grant
		releases = append(releases, api.Command{Op: api.OpRelease, Session: id, Grant: g})
	}
	rand.New(rand.NewPCG(1, 1)).Shuffle(n, func(i, k int) { releases[i], releases[k] = releases[k], releases[i] })
	return releases
}

// A prefix over 100,000 held names is granted by the entry with the last release, although half of
// the names are requested again behind it. No command's cost depends on the number of names.
//
//fault:prefix-ignores-holders
func TestPrefixIsGrantedWithTheLastRelease(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	const held, cheap = 100_000, 10 * CommandSteps
	c := newCosts()
	releases := c.holdBelow(held)
	do := func(next api.Command, want api.Status) {
		t.Helper()
		if r := c.do(next); r.Status != want || c.s.Steps() > cheap {
			t.Fatalf("%v: %v after %d steps, want %v within %d", next.Op, r.Status, c.s.Steps(), want, cheap)
		}
	}
	do(api.Command{Op: api.OpAcquire, Session: 3, Specs: prefixSpec("p/")}, api.StatusBusy)
	do(api.Command{Op: api.OpAcquire, Session: 3, Specs: prefixSpec("p/"), Wait: api.Forever, Detect: true},
		api.StatusQueued)
	for i := range held / 2 {
		do(api.Command{Op: api.OpAcquire, Session: 1, Owner: "later", Specs: nameBelow(2 * i), Wait: api.Forever},
			api.StatusQueued)
	}
	for i, release := range releases {
		do(release, api.StatusOK)
		if granted := c.s.lock("p/").holds > 0; granted != (i == held-1) {
			t.Fatalf("after %d of %d releases, it is %v that the prefix is held", i+1, held, granted)
		}
	}
	require.NoError(t, c.s.Check())
}

// Other prefixes add nothing to the cost of a command, and a state forgets them with their locks.
func TestOtherPrefixesCostNothing(t *testing.T) {
	c := newCosts()
	cycle := func() (steps int) {
		g := c.do(api.Command{Op: api.OpAcquire, Session: 2, Specs: nameBelow(0)}).Grant
		steps = c.s.Steps()
		c.do(api.Command{Op: api.OpRelease, Session: 2, Grant: g})
		return steps + c.s.Steps()
	}
	none := cycle()
	c.do(api.Command{Op: api.OpAcquire, Session: 1, Specs: prefixSpec("p/0/")})
	one := cycle()
	for i := range 2000 {
		c.do(api.Command{Op: api.OpAcquire, Session: 1, Specs: prefixSpec(fmt.Sprint("p/", i, "/"))})
	}
	if many := cycle(); many != one {
		t.Errorf("%d steps with one other prefix, and %d with thousands", one, many)
	}
	for c.do(api.Command{Op: api.OpClose, Session: 1}); c.s.ended.Len()+c.s.backlog.Len() > 0; {
		c.do()
	}
	if again := cycle(); again != none {
		t.Errorf("%d steps before there was a prefix, and %d afterward", none, again)
	}
}

func TestValidPrefix(t *testing.T) {
	for name, want := range map[string]bool{
		"deploy/": true, "lock:deploy:": true, "/": true, strings.Repeat("a/", api.PrefixDepthMax): true,
		"": false, "deploy": false, "a/b": false, "\x00/": false, strings.Repeat("a/", api.PrefixDepthMax+1): false,
		strings.Repeat("a", api.NameSizeMax) + "/": false,
	} {
		if api.ValidPrefix(name) != want {
			t.Errorf("ValidPrefix(%q) is not %v", name, want)
		}
	}
}

// In random programs with prefix locks, a request that is rejected would never be granted, and
// nearly all that would wait forever for their own holder are rejected, unless passing grants them.
func TestDeadlocksThroughPrefixes(t *testing.T) {
	t.Parallel()
	found := 0
	missed := 0
	programs := kit.Size(*programsOfLocks, *programsOfLocks/2)
	for seed := range uint64(programs) {
		p := newLockers(t, seed)
		p.nesting, p.choosy = true, seed%4 == 0
		for range 20 {
			if all := p.grants(); len(all) > 0 && p.r.IntN(3) == 0 {
				p.s.endGrant(all[p.r.IntN(len(all))], api.StatusOK)
				p.s.handOver()
				continue
			}
			c := p.acquire()
			stuck := c.Detect && !p.ends(c, false)
			own := stuck && !p.choosy && p.ends(c, true) && !p.isGrantedByPassing(c)
			var before strings.Builder
			printState(&before, p.s)
			switch r := apply(p.s, c); {
			case r.Status == api.StatusDeadlock && !stuck:
				t.Fatalf("program %d: %v of %v within %v is rejected, and would be granted\n%s",
					seed, c.Specs, holderOf(&c), c.Within, &before)
			case r.Status == api.StatusDeadlock:
				found++
				if links, _ := r.Cycle(); len(links) == 0 || !slices.ContainsFunc(c.Specs, func(w api.LockSpec) bool {
					return strings.HasPrefix(w.Name, links[0].Name) || w.Covers(links[0].Name)
				}) {
					t.Fatalf("program %d: %v has the cycle %v\n%s", seed, c.Specs, links, &before)
				}
			case own:
				missed++
				t.Logf("program %d: missed %v of %v within %v\n%s", seed, c.Specs, holderOf(&c), c.Within, &before)
			}
			require.NoError(t, p.s.Check())
		}
	}
	if found < programs/2 || missed > found/50 {
		t.Errorf("%d deadlocks are found, and %d missed", found, missed)
	}
}

// BenchmarkPrefix releases 100,000 names below an awaited prefix, each in an entry of its own. It
// reports the time per release, and for the last entry, which also grants the prefix.
func BenchmarkPrefix(b *testing.B) {
	const held = 100_000
	var all, last float64
	for range b.N {
		b.StopTimer()
		c := newCosts()
		releases := c.holdBelow(held)
		c.do(api.Command{Op: api.OpAcquire, Session: 3, Specs: prefixSpec("p/"), Wait: api.Forever})
		b.StartTimer()
		for _, release := range releases[1:] {
			c.do(release)
		}
		before := b.Elapsed()
		c.do(releases[0])
		all, last = float64(b.Elapsed()), last+float64(b.Elapsed()-before)
		if c.s.lock("p/").holds == 0 {
			b.Fatal("the prefix is not granted")
		}
	}
	b.ReportMetric(all/held/float64(b.N), "ns/release")
	b.ReportMetric(last/float64(b.N), "ns/last-entry")
}
