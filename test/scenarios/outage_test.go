package scenarios

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
)

// An acquire keeps its queue position, and its session survives, while the session sends more
// commands than its window holds (half under another leader) and all nodes restart.
func TestLongWaitSurvivesRestarts(t *testing.T) {
	s := newScenario(t)
	at := func(i int) *node { return s.nodes[i%len(s.nodes)] }
	holder, first, second := s.newClient(at(0), waitTimeout), s.newClient(at(1), waitTimeout),
		s.newClient(at(2), waitTimeout)
	held := holder.try(at(0), "x")
	waits := first.wait(at(1), "x")
	then := second.wait(at(2), "x")
	const atOnce = api.WindowSize / 8
	for round := range 10 {
		mark := first.seq + 1
		var all sync.WaitGroup
		for range atOnce { // no-ops that each use a sequence number
			c := first.numbered(api.Command{Op: api.OpRelease, Grant: 1 << 40})
			c.Mark = mark
			all.Go(func() {
				if r, err := at(round).Serving().Do(s.ctx, c); err != nil || r.Status != api.StatusNotHeld {
					t.Errorf("got %+v, %v; want StatusNotHeld", r, err)
				}
			})
		}
		all.Wait()
		if round == 5 {
			s.transferLeadership()
		}
	}
	if first.seq < api.WindowSize+waits.seq {
		t.Fatalf("only %d commands", first.seq)
	}
	for _, n := range s.nodes {
		s.close(n)
	}
	for _, n := range s.nodes {
		s.open(n)
	}
	s.ready()
	holder.release(at(1), "x", held.Grant)
	g := waits.awaitGrant(at(0))
	if g.Status != api.StatusOK || g.Token <= held.Token {
		t.Errorf("%+v, after %+v", g, held)
	}
	first.release(at(2), "x", g.Grant)
	then.awaitGrant(at(1))
	s.judge()
}

// A leader loses its followers for longer than the session TTL, and then it or a follower is
// elected. Clients could not renew during the outage, so that time must not count: all sessions and
// their locks survive. If a leader counted from its previous term or from its start, they would
// expire in its first entry.
func TestLeaderWithoutQuorumCountsNoTime(t *testing.T) {
	kit.Large(t)
	s := newScenario(t)
	const ttl = 5 * time.Second // longer than it takes to close the followers
	var all []*client
	var held []api.GrantID
	leads, again := s.leader(), false
	for i := range 4 {
		a := s.newClient(leads, ttl)
		all, held = append(all, a), append(held, a.try(leads, fmt.Sprint(i)).Grant)
	}
	for _, a := range all { // opening them all can be slow on a busy host
		a.renew(leads)
	}
	for round := 0; !again; round++ { // until the same node leads again
		for _, n := range s.nodes {
			if n != leads {
				s.close(n)
			}
		}
		kit.WaitFor(s.t, "the leader to notice", func() bool { id, _ := leads.Leader(); return id == "" })
		time.Sleep(ttl * 6 / 5)
		for _, n := range s.nodes {
			if n != leads {
				s.open(n)
			}
		}
		for _, a := range all { // the renewals wait at the node until there is a leader
			if r := a.renew(leads); r.Status != api.StatusOK {
				t.Fatalf("session %v, in round %d: %+v", a.id, round, r)
			}
		}
		now := s.leader()
		leads, again = now, now == leads
	}
	for i, a := range all {
		if r := a.release(leads, fmt.Sprint(i), held[i]); r.Status != api.StatusOK {
			t.Errorf("got %+v; want StatusOK", r)
		}
	}
	s.judge()
}
