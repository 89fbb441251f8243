package fsm

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/testing/testsize"
)

var programsOfLocks = flag.Int("programs-of-locks", 200, "how many random programs TestDeadlocksAreFound runs")

// lockers are owners that acquire and release locks at random, as buggy programs do.
type lockers struct {
	t   *testing.T
	r   *rand.Rand
	s   *State
	seq Seq
	log []string
	// choosy: requests need only some of their names.
	choosy bool
	// nesting: some names are prefix locks, and others are below them.
	nesting bool
}

const lockerSessions = 4

func newLockers(t *testing.T, seed uint64) *lockers {
	p := &lockers{t: t, r: rand.New(rand.NewPCG(seed, 1)), s: New()}
	for i := range lockerSessions {
		apply(p.s, Command{Op: OpOpen, Nonce: Nonce{Lo: uint64(i) + 1}, Secret: Secret{1}, TTL: Hour})
	}
	return p
}

// apply applies a command alone, and returns its response.
func apply(s *State, c Command) Result {
	return s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Commands: []Command{c}})[0].Result
}

func (p *lockers) numbered(id SessionID, c Command) Command {
	p.seq++
	c.Session, c.Incarnation, c.Seq, c.Mark = id, 1, p.seq, p.seq
	return c
}

// acquire is a request of any kind.
func (p *lockers) acquire() Command {
	c := Command{Op: OpAcquire, Owner: string(rune('o' + p.r.IntN(2))), Wait: Forever, Detect: p.r.IntN(8) > 0}
	if p.r.IntN(3) == 0 {
		c.Wait = Hour
	}
	names := p.r.Perm(3 + p.r.IntN(4))[:1+p.r.IntN(8)/3]
	for _, n := range names {
		w := LockSpec{Name: string(rune('a' + n)), Kind: KindLock, Mode: Exclusive + Mode(p.r.IntN(2))}
		if n == 3 || n == 5 {
			w.Kind, w.Mode, w.Limit = KindSemaphore, Counted, Permits(n-p.r.IntN(2))
			w.Permits = 1 + Permits(p.r.IntN(int(w.Limit)))
		}
		if p.nesting {
			w.Name = []string{"a/", "a/x", "b", "a/p", "a/b/", "a/b/p"}[n]
			if ValidPrefix(w.Name) {
				w.Kind, w.Mode = KindPrefix, Exclusive
			}
		}
		if !slices.ContainsFunc(c.Specs, func(o LockSpec) bool { return o.covers(w.Name) || w.covers(o.Name) }) {
			c.Specs = append(c.Specs, w)
		}
	}
	if p.choosy {
		c.Need = uint32(p.r.IntN(len(c.Specs) + 1))
	}
	for all := p.grants(); len(all) > 0 && p.r.IntN(4) == 0; {
		g := all[p.r.IntN(len(all))]
		ref := g.ref()
		ref.Proof = Secret{1}.Proof()
		c.Within = append(c.Within, ref)
	}
	if all := p.grants(); len(all) > 0 && p.r.IntN(5) == 0 {
		if g := all[p.r.IntN(len(all))]; g.session != ReservedSession && p.convert(&c, g) {
			return p.numbered(g.session, c)
		}
		return p.acquire()
	}
	from, to := SessionID(1+p.r.IntN(lockerSessions)), SessionID(p.r.IntN(3*lockerSessions))
	switch {
	case to == ReservedSession:
		c.Behalf, c.MaxHold = BehalfNobody, Hour
	case to <= lockerSessions && to != from:
		c.Behalf, c.For, c.Secret = BehalfAnother, to, Secret{1}
	}
	c = p.numbered(from, c)
	by, converts := holderOf(&c), false
	p.s.waitsOf(&by, func(w *waiter) bool { converts = converts || w.converts != 0; return true })
	if converts {
		return p.acquire()
	}
	return c
}

// convert makes c an upgrade or a downgrade of a grant, if it only has locks. An owner does nothing
// else meanwhile.
func (p *lockers) convert(c *Command, g *grant) bool {
	c.Converts, c.Need, c.Specs, c.Owner, c.Detect = g.id, 0, nil, g.owner, true // a second upgrade is always rejected
	mode := Exclusive + Mode(p.r.IntN(4)/3)
	by := g.holder()
	p.s.waitsOf(&by, func(*waiter) bool { c.Converts = 0; return false })
	for _, row := range p.s.namesOf(g.session, g.id) {
		if p.s.lock(row.name).kind != KindLock {
			c.Converts = 0
		}
		c.Specs = append(c.Specs, LockSpec{Name: row.name, Kind: KindLock, Mode: mode})
	}
	return c.Converts != 0
}

// holderOf returns the holder of c's grant.
func holderOf(c *Command) holder {
	if c.Behalf != BehalfSelf {
		return holder{session: c.For, owner: c.Owner}
	}
	return holder{session: c.Session, owner: c.Owner}
}

func (p *lockers) grants() (all []*grant) {
	p.s.grants.Ascend(func(g *grant) bool { all = append(all, g); return true })
	return all
}

// ends makes every holder that is not waiting release its grants, in random order, until nothing
// changes. It reports whether request c is granted. If free is set, c's own wait keeps nothing
// held.
func (p *lockers) ends(c Command, free bool) bool {
	s := restored(p.t, p.s)
	s.audited.Clear(false) // no other request may fail either
	c.Detect = false
	switch apply(s, c).Status {
	case StatusQueued:
	case StatusDeadlock: // two upgrades
		return free
	default:
		return true
	}
	other := &lockers{r: p.r, s: s}
	for s.waiter(c.Session, c.Seq) != nil {
		var can []*grant
		for _, g := range other.grants() {
			if !keeps(s, g, c, free) {
				can = append(can, g)
			}
		}
		if len(can) == 0 {
			return false
		}
		g := can[p.r.IntN(len(can))]
		plain := g.id == c.Converts
		s.endGrant(g, StatusOK)
		s.handOver()
		if plain { // it is free to release that, too
			c.Converts, c.Seq = 0, c.Seq+1
			if apply(s, c).Status != StatusQueued {
				return true
			}
		}
	}
	return true
}

// dependsOnOrder reports whether the order of releases can decide if a request is granted once its
// owner releases everything: the owner would re-enter a lock if it still held it. Such a request
// waits for its own owner in any case.
func (p *lockers) dependsOnOrder(c *Command) bool {
	by := holderOf(c)
	waits := false
	p.s.waitsOf(&by, func(*waiter) bool { waits = true; return false })
	return waits || slices.ContainsFunc(p.grants(), func(g *grant) bool {
		return g.holder() == by && slices.ContainsFunc(c.Specs, func(w LockSpec) bool { return w.Name == g.name })
	})
}

// keeps reports whether a wait keeps a grant held.
func keeps(s *State, g *grant, c Command, free bool) (kept bool) {
	s.parked.Ascend(func(w *waiter) bool {
		asked := w.sender == c.Session && w.seq == c.Seq
		if !asked || !free {
			kept = kept || w.holder == g.holder() || slices.Contains(w.within, g.ref())
		}
		return !kept
	})
	return kept
}

// In random programs, exactly those requests are rejected that would wait forever because of what
// their own owner holds.
func TestDeadlocksAreFound(t *testing.T) {
	t.Parallel()
	programs := *programsOfLocks
	found, waited := 0, 0
	for seed := range uint64(programs) {
		p := newLockers(t, seed)
		for range 25 {
			if all := p.grants(); len(all) > 0 && p.r.IntN(4) == 0 {
				g := all[p.r.IntN(len(all))]
				p.log = append(p.log, fmt.Sprintf("s%d releases g%d", g.session, g.id))
				p.s.endGrant(g, StatusOK)
				p.s.handOver()
				continue
			}
			if all := p.s.waitersOf(1); len(all) > 0 && p.r.IntN(8) == 0 {
				p.log = append(p.log, fmt.Sprintf("s1#%d gives up", all[0].seq))
				apply(p.s, p.numbered(1, Command{Op: OpAbandon, Target: all[0].seq}))
			}
			c := p.acquire()
			p.log = append(p.log, fmt.Sprintf("#%d of %v wants %v within %v", c.Seq, holderOf(&c), c.Specs, c.Within))
			deadlock := c.Detect && !p.ends(c, false)
			deadlock = deadlock &&
				(p.ends(c, true) || p.dependsOnOrder(&c) && apply(restored(t, p.s), c).Status == StatusDeadlock)
			r := apply(p.s, c)
			if (r.Status == StatusDeadlock) != deadlock {
				t.Fatalf("program %d: %v, and it is %v that it is a deadlock:\n%s",
					seed, r.Status, deadlock, strings.Join(p.log, "\n"))
			}
			switch r.Status {
			case StatusDeadlock:
				found++
				checkLinks(t, &c, r.Body)
			case StatusQueued:
				waited++
			}
			require.NoError(t, p.s.Check())
		}
	}
	if found < programs/10 || waited < programs {
		t.Errorf("only %d deadlocks, and %d waits", found, waited)
	}
}

// A request that needs only some of its names can get different ones than the search assumed. A
// deadlock can then be missed, but a false one is never reported.
func TestNoFalseDeadlocksWithNeed(t *testing.T) {
	t.Parallel()
	found := 0
	programs := testsize.Pick(*programsOfLocks, *programsOfLocks/4)
	for seed := range uint64(programs) {
		p := newLockers(t, seed)
		p.choosy = true
		for range 25 {
			if all := p.grants(); len(all) > 0 && p.r.IntN(4) == 0 {
				p.s.endGrant(all[p.r.IntN(len(all))], StatusOK)
				p.s.handOver()
			}
			c := p.acquire()
			goesOn := false
			for range 3 { // in one order of releases or another
				goesOn = goesOn || p.ends(c, false)
			}
			if r := apply(p.s, c); r.Status == StatusDeadlock {
				found++
				if goesOn {
					t.Fatalf("program %d: %+v is refused, and would be granted", seed, c)
				}
			}
		}
	}
	if found < programs/10 {
		t.Errorf("only %d deadlocks", found)
	}
}

// checkLinks checks that a cycle is valid: it starts with the request, and each blocker is the next
// waiter or keeps a lock until that wait ends.
func checkLinks(t *testing.T, c *Command, body string) {
	links, ok := DecodeLinks(body)
	if !ok || links[0].Waiter.Session != holderOf(c).session ||
		!slices.ContainsFunc(c.Specs, func(w LockSpec) bool { return w.Name == links[0].Name }) {
		t.Fatalf("%v: %v", c, links)
	}
	last := links[len(links)-1].Blocker
	own := last.Session == holderOf(c).session && last.Owner == c.Owner
	if !own && len(c.Within) == 0 && len(links) < linksMax {
		t.Fatalf("%v does not come back: %v", c, links)
	}
}

// A search that would take too long is abandoned: the request waits, and is counted.
func TestSearchIsLimited(t *testing.T) {
	s := New()
	seq := Seq(0)
	acquire := func(name, owner string) Result {
		seq++
		return apply(s, Command{
			Op: OpAcquire, Session: 1, Incarnation: 1, Seq: seq, Mark: seq, Owner: owner, Wait: Forever, Detect: true,
			Specs: []LockSpec{{Name: name, Kind: KindLock, Mode: Exclusive}},
		})
	}
	apply(s, Command{Op: OpOpen, Nonce: Nonce{Lo: 1}, Secret: Secret{1}, TTL: Hour})
	acquire("mine", "me")
	acquire("theirs", "you")
	acquire("mine", "you")
	if r := acquire("theirs", "me"); r.Status != StatusDeadlock || s.Unchecked() != 0 {
		t.Errorf("%v, %d unchecked", r.Status, s.Unchecked())
	}
	for i := range deadlockVisitsMax {
		acquire("theirs", fmt.Sprint("other ", i))
	}
	if r := acquire("theirs", "me"); r.Status != StatusQueued || s.Unchecked() != 1 {
		t.Errorf("behind many: %v, %d unchecked", r.Status, s.Unchecked())
	}
}
