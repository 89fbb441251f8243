package cluster

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// After each operation, all of a client's earlier commands are resent through every node, out of
// order and across leader changes. Another client checks that the duplicates have no effect: a
// release does not end a later hold, a failed try does not succeed once the lock is free, a
// withdrawn acquire is not queued, and a closed session gets no locks.
func TestResentCommandsHaveNoEffect(t *testing.T) { bubble.Test(t, testResentCommandsHaveNoEffect) }

func testResentCommandsHaveNoEffect(t *testing.T) {
	s := newScenario(t)
	a, b := s.newClient(s.at(0), time.Minute), s.newClient(s.at(1), time.Minute)
	look := func() {
		b.inspect(s.at(0), "x")
		b.inspect(s.at(1), "y")
	}
	held := b.try(s.at(1), "y", api.StatusOK)
	first := a.try(s.at(0), "x", api.StatusOK)
	a.resendAll()
	a.try(s.at(1), "y", api.StatusBusy)
	b.unlock(s.at(2), "y", held.Grant)
	a.resendAll() // including the try, now that the lock is free
	look()
	b.try(s.at(2), "y", api.StatusOK)

	s.transferLeadership()
	a.unlock(s.at(2), "x", first.Grant)
	second := a.try(s.at(0), "x", api.StatusOK)
	a.resendAll() // including the release
	look()
	assert.Greater(t, second.Token, first.Token)
	waits := a.wait(s.at(1), "y")
	a.resendAll()
	waits.abandon(s.at(2))
	a.resendAll()
	assert.Empty(t, b.inspect(s.at(0), "y").Waiters, "a withdrawn acquire is in the queue")

	s.transferLeadership()
	a.closeSession(s.at(1))
	a.resendAll() // its Open creates a new, unused session
	look()
	b.try(s.at(0), "x", api.StatusOK)
	b.try(s.at(1), "z", api.StatusOK)
	s.judge()
}

// An acquire keeps its queue position, and its session survives, while the session sends more
// commands than its window holds (half under another leader), and while all nodes are down for
// longer than its TTL.
func TestLongWaitSurvivesRestarts(t *testing.T) { bubble.Test(t, testLongWaitSurvivesRestarts) }

func testLongWaitSurvivesRestarts(t *testing.T) {
	const ttl = time.Minute
	s := newScenario(t)
	holder, first, second := s.newClient(s.at(0), ttl), s.newClient(s.at(1), ttl), s.newClient(s.at(2), ttl)
	held := holder.try(s.at(0), "x", api.StatusOK)
	waits := first.wait(s.at(1), "x")
	then := second.wait(s.at(2), "x")
	for round := range 10 {
		mark := first.seq + 1
		var all sync.WaitGroup
		for range api.WindowSize / 8 { // no-ops that each use a sequence number
			c := first.release(1 << 40)
			c.Mark = mark
			all.Go(func() {
				if r, err := s.at(round).Do(t.Context(), c); err != nil || r.Status != api.StatusNotHeld {
					t.Errorf("got %+v, %v; want StatusNotHeld", r, err)
				}
			})
		}
		all.Wait()
		if round == 5 {
			s.transferLeadership()
		}
	}
	require.GreaterOrEqual(t, first.seq, api.WindowSize+waits.seq, "too few commands")
	s.whileStopped(func() error {
		time.Sleep(2 * ttl)
		return nil
	})
	holder.unlock(s.at(1), "x", held.Grant)
	granted := waits.awaitGrant(s.at(0))
	assert.Equal(t, api.StatusOK, granted.Status)
	assert.Greater(t, granted.Token, held.Token)
	first.unlock(s.at(2), "x", granted.Grant)
	then.awaitGrant(s.at(1))
	s.judge()
}

// A leader loses its followers for longer than the session TTL, and then it or a follower is
// elected. Clients could not renew during the outage, so that time must not count: all sessions and
// their locks survive. If a leader counted from its previous term or from its start, they would
// expire in its first entry.
func TestLeaderWithoutQuorumCountsNoTime(t *testing.T) {
	bubble.Test(t, testLeaderWithoutQuorumCountsNoTime)
}

func testLeaderWithoutQuorumCountsNoTime(t *testing.T) {
	const ttl = 5 * time.Second
	s := newScenario(t)
	leader := s.leader()
	var clients []*scenarioClient
	var held []api.GrantID
	for i := range 4 {
		a := s.newClient(leader, ttl)
		clients = append(clients, a)
		held = append(held, a.try(leader, fmt.Sprint(i), api.StatusOK).Grant)
	}
	for previous := (*testNode)(nil); leader != previous; previous, leader = leader, s.leader() {
		followers := s.others(leader)
		for _, n := range followers {
			s.kill(n)
		}
		s.until("the leader to notice", func() bool {
			id, _ := leader.Leader()
			return id == ""
		})
		time.Sleep(ttl * 6 / 5)
		for _, n := range followers {
			s.restart(n)
		}
		for _, a := range clients { // the renewals wait at the node until there is a leader
			a.renew(leader)
		}
	}
	for i, a := range clients {
		a.unlock(leader, fmt.Sprint(i), held[i])
	}
	s.judge()
}
