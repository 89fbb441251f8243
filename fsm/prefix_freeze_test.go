package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// TestFreezesWithOtherFeatures is like TestHistories, with frequent freezes.
//
//fault:freeze-lets-queued-start
func TestFreezesWithOtherFeatures(t *testing.T) {
	t.Parallel()
	for seed := range *historySeeds / 3 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := newHistory(t, seeded(seed), New, withPrefixes, allFeatures&^(withManualHolds|withEtcdClients|withRetries))
			h.checks = append(h.checks, h.freezeCheck())
			for i := range 40 {
				if i == 12 {
					h.on, h.favored = h.on|withManualHolds, withManualHolds
				}
				for _, c := range h.entry().Commands { // one at a time, since freezeCheck skips entries with an acquire
					if i < 12 && c.Op == api.OpAcquire { // waiters without credentials, older than any freeze
						c = api.Command{
							Op: api.OpAcquire, Session: c.Session, Seq: c.Seq, Mark: c.Mark, Owner: fmt.Sprint(c.Seq),
							Specs: []api.LockSpec{{Name: h.lockName(), Kind: api.KindLock, Mode: api.Exclusive}}, Wait: api.Forever,
						}
					}
					h.apply(anyOf(h, 0, 0, 0, 0, api.Second), c)
				}
			}
			h.drain()
		})
	}
}

// freezeCheck checks I18. Below a freeze that stays in line, no waiter may start that has no
// credential, and for which nothing can be waiting but the requests for its one name.
func (b *history) freezeCheck() func(*Entry, []api.Outcome) {
	frozen := make(map[commandID]*queueEntry)
	return func(e *Entry, out []api.Outcome) {
		relates := func(c api.Command) bool { return c.Op == api.OpAcquire || c.Op == api.OpKeyspace }
		for _, o := range out {
			freeze := frozen[commandID{o.Key.Session, o.Key.Seq}]
			if freeze != nil && o.Kind == api.OutcomeGranted && o.Result.Status == api.StatusOK && b.s.freezes.Has(freeze) &&
				b.s.session(freeze.waiter.sender).lastInterrupted == 0 && !slices.ContainsFunc(e.Commands, relates) {
				b.fail("%+v starts during the freeze of %q", o.Key, freeze.spec.Name)
			}
		}
		clear(frozen)
		for freeze := range b.s.freezes.Ascend {
			for w := range b.s.parked.Ascend {
				if name := w.specs[0].Name; (name == freeze.spec.Name || freeze.spec.Covers(name)) && b.isUnrelated(w) {
					frozen[commandID{w.sender, w.seq}] = freeze
				}
			}
		}
	}
}

func (b *history) isUnrelated(w *waiter) bool {
	if len(w.within) > 0 || w.keyHash != "" || w.spared || w.onBehalf() || b.s.lock(w.specs[0].Name).shown {
		return false
	}
	entries := 0
	b.s.waitsOf(&w.holder, func(*waiter) bool {
		entries++
		return true
	})
	return entries == 1 && !slices.ContainsFunc(b.s.grantsOf(w.session), func(g *grant) bool { return g.owner == w.owner })
}

func (p *lockers) freeze() api.Command {
	line := fmt.Sprintf("s1#1 acquire %s prefix by=p%d/1 note=n wait=%s", []string{"a/", "a/", "a/b/"}[p.r.IntN(3)],
		p.seq, []string{"forever", "forever", "3s"}[p.r.IntN(3)])
	c := p.numbered(1, parseCommand(p.t, line))
	c.Owner = fmt.Sprint("person ", p.seq)
	return c
}

// finish releases all that no wait keeps held. It returns the number of waiters that are rejected
// or stuck.
func (p *lockers) finish() (rejected, stuck int) {
	for more := true; more; more = p.releaseAny(p.s) {
		for _, o := range p.s.Apply(p.s.applied+1, 1, &Entry{Term: 1, Now: p.s.now.Add(api.Second)}) {
			if o.Result.Status == api.StatusDeadlock {
				rejected++
			}
		}
		require.NoError(p.t, p.s.Check())
	}
	return rejected, p.s.parked.Len()
}

// canDeadlock reports whether a state deadlocks in one of several orders of releases.
func (p *lockers) canDeadlock(s *State) bool {
	for range 10 {
		twin := &lockers{t: p.t, r: p.r, s: restored(p.t, s)}
		if rejected, stuck := twin.finish(); rejected+stuck > 0 {
			return true
		}
	}
	return false
}

// Random programs that can finish still do so after a freeze, and no request fails. An owner has
// one wait at a time, or it would take its locks in no fixed order.
//
//fault:freeze-blocks-holder
func TestFreezeAddsNoDeadlock(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*programsOfLocks) {
		p := newLockers(t, seed)
		p.nesting = true
		for range 12 {
			c := p.acquire()
			by, waits := holderOf(&c), false
			p.s.waitsOf(&by, func(*waiter) bool {
				waits = true
				return false
			})
			if !waits && (seed%2 == 0 || !slices.ContainsFunc(c.Specs, func(w api.LockSpec) bool { return w.Name == "a/" })) {
				apply(p.s, c)
			}
		}
		before := restored(t, p.s)
		p.s.audit = audit{spent: auditSteps, periodEnd: 1} // so that finish sees all rejections
		apply(p.s, p.freeze())
		if rejected, stuck := p.finish(); rejected+stuck > 0 && !p.canDeadlock(before) {
			t.Errorf("program %d: %d are rejected, and %d stuck\n%s\n%s", seed, rejected, stuck, printed(before), printed(p.s))
		}
	}
}

// Requests that arrive during a freeze can deadlock with it. No declared cycle may stay.
func TestDeadlocksWithFreezesEnd(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*programsOfLocks) {
		p := newLockers(t, seed)
		p.nesting, p.choosy = true, seed%3 == 0
		for i := range 30 {
			all := p.disturb()
			if i%7 == 6 {
				all = append(all, p.freeze())
			}
			p.s.Apply(p.s.applied+1, 1, &Entry{Term: 1, Now: p.s.now.Add(api.Second), Commands: all})
			require.NoError(t, p.s.Check())
		}
		for id := range api.SessionID(lockerSessions) {
			apply(p.s, p.numbered(id+1, api.Command{Op: api.OpRelease}))
		}
		if _, stuck := p.finish(); stuck > 0 {
			t.Fatalf("program %d: waiters are stuck\n%s", seed, printed(p.s))
		}
	}
}

// A freeze that gives up while it is still holding back a long queue changes no order.
//
//fault:thaw-loses-order
func TestFreezeGivesUpHalfway(t *testing.T) {
	s := newScript(t)
	s.run("s2# acquire p/x", "s3# acquire p/x wait=forever")
	for i := range 50 {
		s.run(fmt.Sprint("s4# acquire p/x wait=forever owner=", i))
	}
	s.run("s1# acquire p/ prefix by=anna/1 note=a wait=1s")
	s.budget.entry = 0
	s.budget.command = 50
	s.budget.backlog = 50
	s.budget.expiry = 1
	s.run("s2# release g1")
	for s.backlog.Len() > 0 {
		s.run("")
	}
	if got := strings.Join(s.holding(), " "); got != "p/x:3" {
		t.Errorf("held: %s", got)
	}
}

// A manual hold that passes a gate admits the waiter with its key that is stopped there.
func TestStoppedWaiterBecomesGuest(t *testing.T) {
	s := newScript(t)
	s.run("s1# acquire p/ prefix for=none max=1m", "s2# acquire p/x holdkey=k wait=forever",
		"s1# write p/ token=t1 freeze=k")
	c := parseCommand(t, "s3#1 acquire p/x by=anna/1 note=a holdkey=k")
	c.Manual.Value = keyHashMark + api.HashHoldKey("k")
	apply(s.State, c)
	if got := s.holding(); !slices.Contains(got, "p/x:2") {
		t.Errorf("held: %s", got)
	}
}
