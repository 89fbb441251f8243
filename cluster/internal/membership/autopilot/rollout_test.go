package autopilot

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/test/kit"
)

// rolloutSeeds is how many histories each of these tests runs.
const rolloutSeeds = 3

// startInTurn starts a fleet with three voters, whose replicas differ in age.
func startInTurn(seed uint64, replicas int) (*world, *simCluster) {
	w := newWorld(seed, func(string, ...any) {})
	w.config.Voters, w.zones, w.dns.capped = 3, 1, false
	for range replicas - 1 {
		w.start()
		w.run(5 * second)
	}
	return w, w.startFleet(1)
}

// rollOut replaces replicas in the given order, and returns how many of them led at their turn.
func (w *world) rollOut(c *simCluster, order []*replica) (elections int) {
	for _, old := range order {
		if c.leader == old {
			elections++
		}
		w.terminate(old, leaveTimeout)
		w.await("an exit", func() bool { return !slices.Contains(w.replicas, old) })
		next := w.start()
		w.await("readiness", func() bool { return next.wasReady })
	}
	return elections
}

// A leader chooses among three voters, so about every third step stops a leader. The second rollout
// begins with the roles that the first one has left.
func TestRolloutSeldomStopsTheLeader(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	const replicas = 6
	orders := map[string]func(*world, []*replica){
		"oldest first": func(*world, []*replica) {},
		"newest first": func(_ *world, all []*replica) { slices.Reverse(all) },
		"at random": func(w *world, all []*replica) {
			w.rng.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
		},
	}
	for first := range orders {
		for then := range orders {
			elections := 0
			for seed := range uint64(rolloutSeeds) {
				w, c := startInTurn(seed, replicas)
				for _, name := range []string{first, then} {
					order := slices.Clone(w.replicas)
					orders[name](w, order)
					elections += w.rollOut(c, order)
					w.run(30 * second)
				}
				require.Empty(t, w.problems, "%s, then %s, seed %d", first, then, seed)
			}
			steps := 2 * replicas * rolloutSeeds
			assert.Less(t, elections, steps/2, "elections: %s, then %s", first, then)
		}
	}
}

// No leader lasts for deadAfter.
func TestSilenceOutlastsTransfers(t *testing.T) {
	t.Parallel()
	for seed := range uint64(rolloutSeeds) {
		w, c := startInTurn(seed, 4)
		follower := func() *replica {
			return slices.DeleteFunc(w.runningVoters(c), func(r *replica) bool { return r == c.leader })[0]
		}
		dead := follower()
		w.crash(dead)
		for range 3 {
			w.run(4 * second)
			to := follower().disk.Ref
			w.execute(c, planner.Step{Action: planner.Transfer, ID: to.ID, Instance: to.Instance})
		}
		require.Empty(t, w.problems, "seed %d", seed)
		require.False(t, c.has(dead.disk.Ref), "seed %d: the dead voter remains: %s", seed, w.describe(c))
	}
}

// newSuccessor returns voter a, which leads since a while after it has heard from the previous
// leader, b, that voter c is long overdue.
func newSuccessor(after time.Duration) *State {
	s := newLeader(Config{}, "a", "b", "c")
	s.facts.Leads, s.facts.Leader = false, "b"
	s.facts.Members[2].Alive = false
	s.pass(time.Second)
	previous := s.reportOf("b")
	previous.Roster = &Roster{Members: slices.Clone(s.facts.Members)}
	previous.Roster.Members[2].Silent = time.Minute
	s.Receive(previous)
	s.pass(after)
	s.facts.Leads, s.facts.Leader = true, "a"
	s.Update(s.facts)
	return s
}

//fault:hearsay-removes-a-member
//fault:stale-silence-is-inherited
func TestHearsayAloneRemovesNoMember(t *testing.T) {
	givesUp := func(s *State, after time.Duration) bool {
		s.pass(after * time.Second)
		return s.fleet().replicas[2].Dead
	}
	s := newSuccessor(time.Second)
	assert.False(t, givesUp(s, freshFor), "before the member has had time to find the leader")
	assert.True(t, givesUp(s, 1), "once it has had that time")

	assert.False(t, givesUp(newSuccessor((freshFor+1)*time.Second), deadAfter), "by a stale roster")

	s = newSuccessor(time.Second)
	s.Paused()
	assert.False(t, givesUp(s, deadAfter), "after a pause of the leader")

	s = newSuccessor(time.Second)
	s.facts.Members[2].Alive = true
	s.Update(s.facts)
	s.facts.Members[2].Alive = false
	assert.False(t, givesUp(s, deadAfter), "after a contact")
}
