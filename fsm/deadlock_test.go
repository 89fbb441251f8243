package fsm

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/test/kit"
)

var programsOfLocks = flag.Int("programs-of-locks", 0, "the number of random programs with deadlocks; 0 is a few")

func programCount() int { return cmp.Or(*programsOfLocks, kit.Size(200, 50)) }

// lockers are owners that acquire and release locks at random, as buggy programs do.
type lockers struct {
	t   *testing.T
	r   *rand.Rand
	s   *State
	seq api.Seq
	log []string
	// choosy: requests need only some of their names.
	choosy bool
}

const lockerSessions = 4

func newLockers(t *testing.T, seed uint64) *lockers {
	p := &lockers{t: t, r: rand.New(rand.NewPCG(seed, 1)), s: NewAt(api.LevelFirst)}
	for i := range lockerSessions {
		apply(p.s, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(i) + 1}, Secret: api.Secret{1}, TTL: api.Hour})
	}
	return p
}

// apply applies a command alone, and returns its response.
func apply(s *State, c api.Command) api.Result {
	return s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Commands: []api.Command{c}})[0].Result
}

func (p *lockers) numbered(id api.SessionID, c api.Command) api.Command {
	p.seq++
	c.Session = id
	c.Seq = p.seq
	c.Mark = p.seq
	return c
}

// acquire is a request of any kind.
func (p *lockers) acquire() api.Command {
	c := api.Command{Op: api.OpAcquire, Owner: string(rune('o' + p.r.IntN(2))), Wait: api.Forever, Detect: p.r.IntN(8) > 0}
	if p.r.IntN(3) == 0 {
		c.Wait = api.Hour
	}
	names := p.r.Perm(3 + p.r.IntN(4))[:1+p.r.IntN(8)/3]
	for _, n := range names {
		w := api.LockSpec{Name: string(rune('a' + n)), Kind: api.KindLock, Mode: api.Exclusive + api.Mode(p.r.IntN(2))}
		if n == 3 || n == 5 || n == 2 && p.r.IntN(3) == 0 { // one name is used as both kinds
			w.Kind = api.KindSemaphore
			w.Mode = api.Counted
			w.Limit = api.Permits(n - p.r.IntN(2))
			w.Permits = 1 + api.Permits(p.r.IntN(int(w.Limit)))
		}
		c.Specs = append(c.Specs, w)
	}
	if p.choosy {
		c.Need = uint32(p.r.IntN(len(c.Specs) + 1))
	}
	for all := p.grants(); len(all) > 0 && p.r.IntN(4) == 0; {
		g := all[p.r.IntN(len(all))]
		ref := g.ref()
		ref.Proof = api.Secret{1}.Proof()
		c.Within = append(c.Within, ref)
	}
	if all := p.grants(); len(all) > 0 && p.r.IntN(5) == 0 {
		if g := all[p.r.IntN(len(all))]; g.session != api.ReservedSession && p.convert(&c, g) {
			return p.numbered(g.session, c)
		}
		return p.acquire()
	}
	from, to := api.SessionID(1+p.r.IntN(lockerSessions)), api.SessionID(p.r.IntN(3*lockerSessions))
	switch {
	case to == api.ReservedSession:
		c.Behalf, c.MaxHold = api.BehalfNobody, api.Hour
	case to <= lockerSessions && to != from:
		c.Behalf = api.BehalfAnother
		c.For = to
		c.Secret = api.Secret{1}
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
func (p *lockers) convert(c *api.Command, g *grant) bool {
	c.Converts = g.id
	c.Need = 0
	c.Specs = nil
	c.Owner = g.owner
	c.Detect = true // a second upgrade is always rejected
	mode := api.Exclusive + api.Mode(p.r.IntN(4)/3)
	by := g.holder()
	p.s.waitsOf(&by, func(*waiter) bool { c.Converts = 0; return false })
	for _, row := range p.s.namesOf(g.session, g.id) {
		if p.s.lock(row.name).kind != api.KindLock {
			c.Converts = 0
		}
		c.Specs = append(c.Specs, api.LockSpec{Name: row.name, Kind: api.KindLock, Mode: mode})
	}
	return c.Converts != 0
}

// holderOf returns the holder of c's grant.
func holderOf(c *api.Command) holder {
	if c.Behalf != api.BehalfSelf {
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
func (p *lockers) ends(c api.Command, free bool) bool {
	s := restored(p.t, p.s)
	s.audited = ordered.New(turnLess) // no other request may fail either
	c.Detect = false
	switch apply(s, c).Status {
	case api.StatusQueued:
	case api.StatusDeadlock: // two upgrades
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
		s.endGrant(g, api.StatusOK)
		s.handOver()
		if plain { // it is free to release that, too
			c.Converts, c.Seq = 0, c.Seq+1
			if apply(s, c).Status != api.StatusQueued {
				return true
			}
		}
	}
	return true
}

// dependsOnOrder reports whether the order of releases can decide if a request is granted once its
// owner releases everything: the owner would re-enter a lock if it still held it. Such a request
// waits for its own owner in any case.
func (p *lockers) dependsOnOrder(c *api.Command) bool {
	by := holderOf(c)
	waits := false
	p.s.waitsOf(&by, func(*waiter) bool { waits = true; return false })
	return waits || slices.ContainsFunc(p.grants(), func(g *grant) bool {
		return g.holder() == by && slices.ContainsFunc(c.Specs, func(w api.LockSpec) bool { return w.Name == g.name })
	})
}

// keeps reports whether a wait keeps a grant held.
func keeps(s *State, g *grant, c api.Command, free bool) (kept bool) {
	s.parked.Ascend(func(w *waiter) bool {
		asked := w.sender == c.Session && w.seq == c.Seq
		if !asked || !free {
			kept = kept || w.holder == g.holder() || slices.Contains(w.within, g.ref())
		}
		return !kept
	})
	return kept
}

// isGrantedByPassing reports whether c is granted once all holders that can have released, if
// requests may pass sets.
func (p *lockers) isGrantedByPassing(c api.Command) bool {
	s := restored(p.t, p.s)
	apply(s, c)
	for more := true; more; more = p.releaseAny(s) {
		s.Apply(s.applied+1, 1, &Entry{Term: 1, Now: s.now.Add(api.Second)}) // for the audit
	}
	return apply(s, c).Status == api.StatusOK // a duplicate gets the result
}

// sharesQueueWithSet reports whether c, once queued, leaves a declared request for one name in a
// queue with a request for several.
func (p *lockers) sharesQueueWithSet(c *api.Command) bool {
	all := []*waiter{{request: request{detect: c.Detect}, specs: c.Specs}}
	for w := range p.s.parked.Ascend {
		all = append(all, w)
	}
	return slices.ContainsFunc(all, func(single *waiter) bool {
		return single.detect && len(single.specs) == 1 && slices.ContainsFunc(all, func(set *waiter) bool {
			return len(set.specs) > 1 && set.indexOf(single.specs[0].Name) >= 0
		})
	})
}

// In random programs, exactly those requests are rejected that would wait forever because of what
// their own owner holds, unless passing grants them. Next to a set, a few are rejected later.
func TestDeadlocksAreFound(t *testing.T) {
	t.Parallel()
	programs := programCount()
	found, late, waited := 0, 0, 0
	for seed := range uint64(programs) {
		p := newLockers(t, seed)
		for range 25 {
			if all := p.grants(); len(all) > 0 && p.r.IntN(4) == 0 {
				g := all[p.r.IntN(len(all))]
				p.log = append(p.log, fmt.Sprintf("s%d releases g%d", g.session, g.id))
				p.s.endGrant(g, api.StatusOK)
				p.s.handOver()
				continue
			}
			if all := p.s.waitersOf(1); len(all) > 0 && p.r.IntN(8) == 0 {
				p.log = append(p.log, fmt.Sprintf("s1#%d gives up", all[0].seq))
				apply(p.s, p.numbered(1, api.Command{Op: api.OpAbandon, Target: all[0].seq}))
			}
			c := p.acquire()
			p.log = append(p.log, fmt.Sprintf("#%d of %v wants %v within %v", c.Seq, holderOf(&c), c.Specs, c.Within))
			deadlock := c.Detect && !p.ends(c, false)
			deadlock = deadlock &&
				(p.ends(c, true) || p.dependsOnOrder(&c) && apply(restored(t, p.s), c).Status == api.StatusDeadlock)
			mightPass := deadlock && p.sharesQueueWithSet(&c)
			passes := mightPass && p.isGrantedByPassing(c)
			r := apply(p.s, c)
			if mightPass && r.Status == api.StatusQueued {
				if !passes {
					late++ // TestDeclaredDeadlocksEnd checks that the audit ends such a wait
				}
				continue
			}
			if (r.Status == api.StatusDeadlock) != deadlock {
				t.Fatalf("program %d: %v, and it is %v that it is a deadlock:\n%s",
					seed, r.Status, deadlock, strings.Join(p.log, "\n"))
			}
			switch r.Status {
			case api.StatusDeadlock:
				found++
				checkLinks(t, &c, &r)
			case api.StatusQueued:
				waited++
			default:
			}
			require.NoError(t, p.s.Check())
		}
	}
	t.Logf("%d deadlocks are found, %d more not on arrival, and %d requests wait", found, late, waited)
	if found < programs/10 || waited < programs || late > found/50 {
		t.Error("want many deadlocks, nearly all on arrival, and more waits")
	}
}

// A request that needs only some of its names can get different ones than the search assumed. A
// deadlock can then be missed, but a false one is never reported.
func TestNoFalseDeadlocksWithNeed(t *testing.T) {
	t.Parallel()
	found := 0
	programs := programCount()
	for seed := range uint64(programs) {
		p := newLockers(t, seed)
		p.choosy = true
		for range 25 {
			if all := p.grants(); len(all) > 0 && p.r.IntN(4) == 0 {
				p.s.endGrant(all[p.r.IntN(len(all))], api.StatusOK)
				p.s.handOver()
			}
			c := p.acquire()
			goesOn := false
			for range 3 { // in one order of releases or another
				goesOn = goesOn || p.ends(c, false)
			}
			if r := apply(p.s, c); r.Status == api.StatusDeadlock {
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
func checkLinks(t *testing.T, c *api.Command, r *api.Result) {
	links, ok := r.Cycle()
	if !ok || links[0].Waiter.Session != holderOf(c).session ||
		!slices.ContainsFunc(c.Specs, func(w api.LockSpec) bool { return w.Name == links[0].Name }) {
		t.Fatalf("%v: got %v; want a cycle that starts with the request", c, links)
	}
	last := links[len(links)-1].Blocker
	own := last.Session == holderOf(c).session && last.Owner == c.Owner
	if !own && len(c.Within) == 0 && len(links) < api.LinksMax {
		t.Fatalf("%v does not come back: %v", c, links)
	}
}

// A search that would take too long is abandoned: the request waits, and is counted.
func TestSearchIsLimited(t *testing.T) {
	s := New()
	seq := api.Seq(0)
	acquire := func(name, owner string) api.Result {
		seq++
		return apply(s, api.Command{
			Op: api.OpAcquire, Session: 1, Seq: seq, Mark: seq, Owner: owner, Wait: api.Forever, Detect: true,
			Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
		})
	}
	apply(s, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour})
	acquire("mine", "me")
	acquire("theirs", "you")
	acquire("mine", "you")
	if r := acquire("theirs", "me"); r.Status != api.StatusDeadlock || s.Unchecked() != 0 {
		t.Errorf("%v, %d unchecked", r.Status, s.Unchecked())
	}
	for i := range deadlockVisitsMax {
		acquire("theirs", fmt.Sprint("other ", i))
	}
	if r := acquire("theirs", "me"); r.Status != api.StatusQueued || s.Unchecked() != 1 {
		t.Errorf("behind many: %v, %d unchecked", r.Status, s.Unchecked())
	}
}

// Every client waits for an entry, so all of its requests share one deadlock search budget. The
// next entry gets a new one.
func TestSearchBudgetIsPerEntry(t *testing.T) {
	p := newLockers(t, 0)
	const waiting = 200
	acquire := func(id api.SessionID, owner, name string) api.Command {
		return p.numbered(id, api.Command{
			Op: api.OpAcquire, Owner: owner, Wait: api.Forever, Detect: true,
			Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
		})
	}
	apply(p.s, acquire(1, "o", "a"))
	apply(p.s, acquire(2, "o", "b"))
	apply(p.s, acquire(1, "o", "b"))
	for i := range waiting {
		apply(p.s, acquire(3, fmt.Sprint(i), "a"))
	}
	var e Entry
	for range deadlockVisitsMax / waiting {
		e.Commands = append(e.Commands, acquire(2, "o", "a"))
	}
	found := 0
	for _, o := range p.s.Apply(p.s.Applied()+1, 1, &e) {
		if o.Result.Status == api.StatusDeadlock {
			found++
		}
	}
	if found == 0 || found == len(e.Commands) {
		t.Errorf("%d of %d deadlocks were found in one entry", found, len(e.Commands))
	}
}

// A detected deadlock is reported even if no budget is left to trace its cycle. An unfinished
// search counts as unchecked.
func TestDeadlockIsReportedWithoutItsCycle(t *testing.T) {
	told := 0
	for readers := 2000; readers < 5000; readers += 100 {
		p := newLockers(t, 0)
		acquire := func(id api.SessionID, owner, name string, mode api.Mode) api.Status {
			c := api.Command{
				Op: api.OpAcquire, Owner: owner, Wait: api.Forever, Detect: true,
				Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: mode}},
			}
			return apply(p.s, p.numbered(id, c)).Status
		}
		acquire(1, "me", "mine", api.Exclusive)
		for i := range readers {
			acquire(2, fmt.Sprintf("%04d", i), "book", api.Shared)
		}
		acquire(2, fmt.Sprintf("%04d", readers-1), "mine", api.Exclusive)
		if acquire(1, "me", "book", api.Exclusive) == api.StatusDeadlock {
			told++
		} else if p.s.Unchecked() == 0 {
			t.Fatalf("with %d readers, no deadlock is reported or counted", readers)
		}
	}
	if told == 0 {
		t.Error("no deadlock is found")
	}
}

// An ended session's waiters leave in pieces. The remaining ones must not hide a cycle.
// At level 1 they must, or the responses would differ from an earlier release's.
//
//fault:cycle-hidden-by-ending-waiter
func TestCycleBehindAnEndingWaiter(t *testing.T) {
	for level, want := range map[api.Level][]string{api.LevelFirst: nil, api.LevelTracesCycles: {"x", "y"}} {
		s := newScript(t)
		s.level = level
		s.run("s4# acquire x", "s1# acquire y")
		for i := range 100 {
			s.run(fmt.Sprintf("s3# acquire x owner=%d wait=forever", i))
		}
		s.run("s2# acquire x"+declared, "s2# acquire y"+declared)
		s.budget = stepLimits{backlog: 1, command: 15, waits: 1, commands: 100}
		s.run("s3# close")
		r := apply(s.State, parseCommand(t, fmt.Sprintf("s1#%d acquire x%s", s.seq+1, declared)))
		require.True(t, s.hasEnded(3), "no waiter of the ended session remains")
		require.Equal(t, api.StatusDeadlock, r.Status)
		links, _ := r.Cycle()
		var names []string
		for _, link := range links {
			names = append(names, link.Name)
		}
		require.Equal(t, want, names, "at level %d", level)
	}
}

// The budget also covers the quick check that a request is in no cycle, which can visit thousands
// of names.
func TestSearchBudgetCountsEnclosingNames(t *testing.T) {
	p := newLockers(t, 0)
	c := api.Command{Op: api.OpAcquire, Owner: "o"}
	for i := range api.SpecsMax {
		c.Specs = append(c.Specs, api.LockSpec{Name: fmt.Sprint(i), Kind: api.KindLock, Mode: api.Exclusive})
	}
	outer := apply(p.s, p.numbered(1, c))
	c.Specs = []api.LockSpec{{Name: "a", Kind: api.KindLock, Mode: api.Exclusive}}
	c.Wait = api.Forever
	c.Detect = true
	apply(p.s, p.numbered(2, c))
	c.Within = []api.GrantRef{{Session: 1, Grant: outer.Grant, Proof: api.Secret{1}.Proof()}}
	if r := apply(p.s, p.numbered(3, c)); r.Status != api.StatusQueued || p.s.visitsLeft > deadlockVisitsMax-api.SpecsMax {
		t.Errorf("%v, and %d were looked at", r.Status, deadlockVisitsMax-p.s.visitsLeft)
	}
}

// A wait can have many enclosing grants. Those references must not take more memory than queue
// entries can.
func TestNestedWaitsHaveALimit(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	p := newLockers(t, 0)
	owners := 0
	acquire := func(id api.SessionID, within []api.GrantRef) {
		owners++
		c := api.Command{
			Op: api.OpAcquire, Owner: fmt.Sprint(owners), Wait: api.Forever, Within: within,
			Specs: []api.LockSpec{{Name: "a", Kind: api.KindLock, Mode: api.Exclusive}},
		}
		apply(p.s, p.numbered(id, c))
	}
	acquire(1, nil)
	within := make([]api.GrantRef, api.WithinMax)
	for i := range within {
		within[i] = api.GrantRef{Session: 1, Grant: api.GrantID(i), Proof: api.Secret{1}.Proof()}
	}
	for range WaitersMax/api.WithinMax + 1 {
		acquire(2, within)
	}
	if n := p.s.nested.Len(); n > WaitersMax || p.s.parked.Len() <= WaitersMax/api.WithinMax {
		t.Errorf("%d waits are %d times within a grant", p.s.parked.Len(), n)
	}
	restored(t, p.s)
}

// An identity that exhausts an entry's search budget does not use up another identity's share.
func TestSearchBudgetIsShared(t *testing.T) {
	s := New()
	play(t, s, "open a identity=greedy", "open b identity=modest", "s1#1 acquire a owner=a", "s1#2 acquire b owner=b",
		"s1#3 acquire b owner=a wait=forever", "s2#1 acquire c owner=c", "s2#2 acquire d owner=d",
		"s2#3 acquire d owner=c wait=forever")
	var lines []string
	for i := range 200 {
		play(t, s, fmt.Sprintf("s1#%d acquire a owner=%[1]d wait=forever", 10+i))
		lines = append(lines, fmt.Sprintf("s1#%d acquire a owner=b wait=forever detect", 300+i))
	}
	r := play(t, s, append(lines[:50], "s2#4 acquire c owner=d wait=forever detect")...)
	wantPrinted(t, "deadlock true", r.Status, s.Unchecked() > 0)
	wantPrinted(t, "deadlock", play(t, s, lines[50]).Status) // the next entry has a new budget
}
