package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

var threeNodes = plan{shape: shapes[0], delay: time.Millisecond}

// atLeader returns a step with one fault, which outlasts a lease.
func atLeader(f fault) step {
	return step{events: []event{{fault: f, atLeader: true, pause: 2 * lockapi.DefaultTTL}}}
}

// The leadership moves once, and that costs no lock. Terms are no measure: a follower's own timeout
// can fall into the few milliseconds of another's campaign, and split the vote.
//
//fault:stalled-leader-stays
func TestStalledLeaderMakesWay(t *testing.T) {
	for _, s := range shapes[:3] {
		p := plan{shape: s, delay: time.Millisecond}
		bubble.Run(t, p.String(), func(t *testing.T) {
			w := newWorld(t, p)
			old := w.leader()
			witness := w.others(old)[0].Server().Admin()
			changes := witness.Metrics().LeaderChanges
			w.take(atLeader(wrongMTU))
			assert.Equal(t, changes+1, witness.Metrics().LeaderChanges)
			assert.EqualValues(t, 1, old.Server().Admin().Metrics().Stalls)
		})
	}
}

// No large command reaches the leader, so it has no entry pending. But each follower that forwards
// one is blocked, and cannot connect again.
//
//fault:blocked-followers-ignored
func TestLeaderThatReceivesNothingLargeMakesWay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, threeNodes)
		old := w.leader()
		for _, other := range w.others(old) {
			w.network.DropLarge(other.host, old.host, tunnelMTU)
		}
		w.network.DropLarge(w.bulk.host, old.host, tunnelMTU)
		w.sendLarge()
		w.await("the large command is stuck", w.clientsUnsettled)
		assert.NotSame(t, old, w.leader())
	})
}

// The successor is elected over old connections, but its followers cannot open their streams.
func TestLeaderThatAcceptsNoConnectionMakesWay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, threeNodes)
		successor := w.others(w.leader())[0]
		for _, other := range w.others(successor) {
			w.network.DropDials(other.host, successor.host)
		}
		transfer := admin.MemberChange{Action: admin.TransferLeadership, ID: successor.id}
		w.report(successor.id, w.leader().Server().Admin().ChangeMembers(w.context(), transfer, func(string) {}))
		time.Sleep(lockapi.DefaultTTL)
		assert.EqualValues(t, 1, successor.Server().Admin().Metrics().Stalls)
	})
}

// A follower hears its new leader over old connections, but cannot open its stream. It sends its
// clients away, which would otherwise wait for their own timeout.
//
//fault:unconnected-follower-keeps-clients
func TestFollowerWithoutAStreamIsStalled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newIdleWorld(t, threeNodes)
		followers := w.others(w.leader())
		successor, unconnected := followers[0], followers[1]
		time.Sleep(time.Second) // until they have dialed each other back, which they do only once
		w.network.DropDials(unconnected.host, successor.host)
		transfer := admin.MemberChange{Action: admin.TransferLeadership, ID: successor.id}
		require.NoError(t, w.leader().Server().Admin().ChangeMembers(w.context(), transfer, func(string) {}))
		time.Sleep(time.Second)
		assert.False(t, unconnected.status().Condition.Stalled, "connecting can take this long")
		time.Sleep(2 * time.Second)
		assert.True(t, unconnected.status().Condition.Stalled)
		w.repair()
		time.Sleep(time.Second)
		assert.False(t, unconnected.status().Condition.Stalled)
	})
}

// One follower is out of the leader's reach, but it could elect the other.
func TestLeaderWithAMissingLinkMakesWay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, threeNodes)
		old := w.leader()
		w.disconnect(old.host, w.others(old)[0].host)
		time.Sleep(lockapi.DefaultTTL)
		w.degrade(dropLarge(jumboMTU), old, w.others(old)[1])
		w.sendLarge()
		w.await("the large command is stuck", w.clientsUnsettled)
	})
}

// The preferred voter does not take its leadership back, although it keeps up with small entries.
func TestStalledLeaderLosesItsPriority(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newIdleWorld(t, threeNodes)
		preferred := w.leader()
		preferred.priority = 1
		w.stop(preferred)
		w.repair()
		w.await("it does not lead", func() error { return w.notLedBy(preferred) })
		wrongMTU.begin(w, preferred)
		time.Sleep(lockapi.DefaultTTL)
		w.repair()
		time.Sleep(2 * time.Minute) // longer than placement's own backoff
		assert.Error(t, w.notLedBy(preferred))
	})
}

func (w *world) notLedBy(oneOf ...*node) error {
	if !slices.Contains(oneOf, w.leader()) {
		return errors.New("another node leads, or none")
	}
	return nil
}

// A voter responds, but stores nothing. The fleet does not count on it, and then replaces it.
//
//fault:starved-voter-is-sound
//fault:starved-voter-is-tolerated
func TestFleetReplacesAStarvedVoter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, plan{shape: shapes[3], delay: time.Millisecond})
		leader := w.leader()
		followers := func() (voters []*node) {
			for _, m := range leader.status().Nodes {
				if m.Voter && m.ID != leader.id {
					voters = append(voters, w.node(m.ID))
				}
			}
			return voters
		}
		starved, healthy := followers()[0], followers()[1]
		wrongMTU.begin(w, starved)
		time.Sleep(5 * time.Second)
		assert.Contains(t, followers(), starved, "the fleet is less patient than with a silent voter")
		assert.Zero(t, leader.status().Fleet.Tolerates)
		time.Sleep(6 * time.Second)
		assert.NotContains(t, followers(), starved)
		assert.Equal(t, 1, leader.status().Fleet.Tolerates)
		w.take(step{events: []event{{fault: processCrash, node: slices.Index(w.nodes, healthy), pause: lockapi.DefaultTTL}}})
	})
}

// Entries that take long on every link are no stall.
//
//fault:slow-request-times-out
func TestThinLinksEverywhere(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newIdleWorld(t, threeNodes)
		leader := w.leader()
		own, err := lockapi.New(leader.Server().Node().Backend(), lockapi.Options{TTL: time.Hour})
		require.NoError(t, err)
		for _, n := range w.nodes {
			w.degrade(throttle, n, w.others(n)...)
		}
		var burst sync.WaitGroup
		for i := range 20 {
			burst.Go(func() {
				_, err := own.All(largeSet(i)...).Acquire(t.Context())
				assert.NoError(t, err)
			})
		}
		burst.Wait()
		assert.Zero(t, leader.Server().Admin().Metrics().Stalls)
		w.repair()
		assert.NoError(t, own.Close(w.context()))
	})
}

// Every leader stalls, so each is twice as patient as the last. Meanwhile no node claims to be
// ready, although its clients have left.
//
//fault:stalls-elect-in-circles
//fault:ready-without-commits
func TestStallEverywhere(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, threeNodes)
		witness := w.leader().Server().Admin()
		changes, term := witness.Metrics().LeaderChanges, w.leader().status().Term
		wrongMTUEverywhere.begin(w, nil)
		time.Sleep(90 * time.Second) // the patience of six leaders, less a few seconds
		assert.LessOrEqual(t, witness.Metrics().LeaderChanges, changes+6)
		assert.LessOrEqual(t, w.leader().status().Term, term+2*6, "with a split vote in each election")
		assert.ErrorContains(t, w.leader().Server().Ready(), "without any commit")
		assert.Equal(t, "stall", w.doctor(w.leader())[0].Check)
		w.repair()
		w.settle()
	})
}

// A command that its caller has withdrawn still counts.
func TestReadinessFollowsCommits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newIdleWorld(t, threeNodes)
		leader := w.leader()
		follower := w.others(leader)[0]
		w.network.DropLarge(follower.host, leader.host, tunnelMTU)
		time.Sleep(time.Minute)
		require.NoError(t, follower.Server().Ready(), "an idle node")

		own, err := lockapi.New(follower.Server().Node().Backend(), lockapi.Options{TTL: time.Hour})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err = own.All(largeSet(0)...).Acquire(ctx)
		require.Error(t, err)
		require.NoError(t, follower.Server().Ready(), "a node that has waited briefly")
		_ = own.Close(ctx) // it cannot reach the leader
		time.Sleep(lockapi.DefaultTTL)
		require.ErrorContains(t, follower.Server().Ready(), "without any commit")
		assert.NoError(t, leader.Server().Ready())

		w.repair()
		w.await("the node is not ready again", w.nodesUnsettled)
	})
}

// The backlog takes longer than a request may, whether it is sent as entries or as a snapshot.
func TestMemberOnAThinLink(t *testing.T) {
	for _, commands := range []int{14, 60} {
		bubble.Run(t, fmt.Sprint(commands, " large commands"), func(t *testing.T) {
			w := newIdleWorld(t, threeNodes)
			leader := w.leader()
			thin := w.others(leader)[0]
			w.stop(thin)
			for i := range commands {
				_, err := w.bulk.All(largeSet(i)...).Acquire(w.context())
				require.NoError(t, err)
			}
			w.degrade(throttle, thin, w.others(thin)...)
			w.start(thin)
			w.await("the member has not caught up", w.nodesUnsettled)
			assert.Same(t, leader, w.leader())
		})
	}
}
