package fsm

import (
	"fmt"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
)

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
