package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// TestBriefViewPages: paged reads return the same as the full lists, without duplicates, at any
// page size.
func TestBriefViewPages(t *testing.T) {
	s := exampleState(t)
	v := s.PeekAt(api.Instant(api.Hour))
	if x := v.Summary("x", 1); len(x.Holders) != 1 || len(x.Waiters) != 1 || x.Holds != 1 || x.Waits != 4 ||
		x.Waiters[0].Waiting != api.Hour-2*api.Second {
		t.Errorf("got %+v; want one holder, and the first of four waiters", x)
	}
	locks, _ := s.peekAt(v.Now()).Locks("", "", 100)
	for _, limit := range []int{1, 2, 100} {
		at := 0
		for after, more := "", true; more; more = after != "" {
			after = v.Names(after, limit, func(name string, grants, waits uint32) {
				if l := locks[at]; l.Name != name || l.Waits != waits || (l.Holds > 0) != (grants > 0) {
					t.Errorf("%d at a time: %s with %d grants and %d waits, want %+v", limit, name, grants, waits, l)
				}
				at++
			})
		}
		waited := slices.DeleteFunc(slices.Clone(locks), func(l api.LockView) bool { return l.Waits == 0 })
		for after, more := "", true; more; more = after != "" {
			after = v.Queues(after, limit, func(name string, waits api.Duration) {
				if l := waited[0]; l.Name != name || l.Waiters[0].Waiting != waits {
					t.Errorf("%d at a time: a waiter has waited for %s for %v, want %+v", limit, name, waits, l)
				}
				waited = waited[1:]
			})
		}
		if len(waited) > 0 {
			t.Errorf("%d at a time: no queue of %+v", limit, waited)
		}
		next := api.SessionID(1)
		for after, more := api.SessionID(0), true; more; more = after != 0 {
			after = v.Sessions(after, limit, func(got api.SessionSummary) {
				ss := s.session(next)
				if want := (api.SessionSummary{ID: next, Label: ss.label, Identity: ss.identity.Title(),
					Holds: ss.grants, Waits: ss.waiting, TTL: ss.ttl,
					Left: ss.deadline.Sub(api.Instant(api.Hour))}); got != want {
					t.Errorf("%d at a time: %+v, want %+v", limit, got, want)
				}
				next++
			})
		}
		if at != len(locks) || next != 5 {
			t.Errorf("%d at a time: %d of %d names, %d sessions", limit, at, len(locks), next-1)
		}
	}
}

// TestBriefViewIsBounded: a client cannot make a BriefView visit thousands of grants or waits,
// because entries wait for it. What it returns shows how many it has visited.
func TestBriefViewIsBounded(t *testing.T) {
	const many = 500
	s, e := New(), Entry{Term: 1}
	for i := range 2 {
		e.Commands = append(e.Commands, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(i + 1)}, TTL: api.Hour})
	}
	seq := api.Seq(0)
	acquire := func(session api.SessionID, name, owner string, mode api.Mode, behalf api.Behalf) {
		seq++
		c := api.Command{
			Op: api.OpAcquire, Session: session, Seq: seq, Mark: seq, Owner: owner, Behalf: behalf,
			Wait:  api.Forever,
			Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: mode}},
		}
		if behalf == api.BehalfNobody {
			c.MaxHold = api.Hour
		}
		e.Commands = append(e.Commands, c)
	}
	for range many {
		acquire(1, "x", "a", api.Shared, api.BehalfSelf)
	}
	acquire(1, "x", "b", api.Shared, api.BehalfSelf)
	acquire(2, "y", "", api.Exclusive, api.BehalfSelf)
	for i := range many {
		acquire(1, "y", fmt.Sprint(i), api.Exclusive, api.BehalfNobody)
	}
	acquire(1, "y", "", api.Exclusive, api.BehalfSelf)
	s.Apply(1, 1, &e)
	if all := s.View().Lock("x").Holders; len(all) != 2 || all[0].Count != many || all[1].Owner != "b" {
		t.Fatalf("got %+v; want two holders, the first with all its grants", all)
	}
	if !s.Waits(1) || s.View().Lock("y").Waits != many+1 {
		t.Fatalf("want %d waiters for y, one of them session 1's own", many+1)
	}
	v := s.PeekAt(0)
	if x := v.Summary("x", 2); len(x.Holders) != 2 || x.Holders[0].Count > 20 || x.Holders[1].Owner != "b" ||
		x.Holds != 2 {
		t.Errorf("of a hold with %d grants, many were visited, or the next hold is missing: %+v", many, x)
	}
	if ss := v.Session(1, 3); len(ss.Holds) != 3 || len(ss.Waits) != 0 {
		t.Errorf("%d waits for other clients were visited: %+v", many, ss)
	}
}
