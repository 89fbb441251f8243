package autopilot

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// A fleet starts twice next to a dead address, which is the lowest, so that no replica surveys. The
// wait for old leases outlasts a restart of the founder, and binds the next leader.
//
//fault:recovery-skips-the-wait
//fault:next-leader-skips-the-wait
func TestFleetFormsWithoutADeadAddress(t *testing.T) {
	const quiet = 40 * second
	for seed := range uint64(10) {
		w := newWorld(seed, func(string, ...any) {})
		w.dns.foreign, w.dns.capped, w.config.MinReplicas = true, false, 2
		for round := range 2 {
			for range 2 + w.rng.IntN(8) {
				w.start()
			}
			w.run(30 * second)
			require.Len(t, w.clusters, round, "seed %d: it has not waited for the operator", seed)
			declaredAt := w.now
			w.recoverAt(w.pick())
			w.operator.quiet = quiet
			w.await("a cluster", func() bool { return len(w.clusters) > round })
			require.Empty(t, w.problems, "seed %d", seed)
			c := w.clusters[round]
			founder := w.at(c.members[0].Address)
			w.boot(founder)
			w.run(10 * second)
			if round == 1 {
				w.terminate(founder, leaveTimeout)
			}
			w.await("a grant", func() bool { return c.grantedAt != never })
			require.GreaterOrEqual(t, w.now, declaredAt+quiet, "seed %d", seed)
			w.settle()
			require.Empty(t, w.problems, "seed %d", seed)
			for _, r := range w.replicas {
				w.crash(r)
			}
		}
	}
}

// repeat makes a claim once a second, while discovery lists the addresses a and b.
func (s *State) repeat(c Claim, seconds int) {
	for range seconds {
		s.Accept(c)
		s.pass(time.Second, "a", "b")
	}
}

// newWaiter returns a replica that has waited for the address b for a minute.
func newWaiter(of member.ClusterID) *State {
	s := newNewcomer()
	s.adopt(of)
	s.pass(time.Minute, "a", "b")
	s.CallFailed("b", errTimeout)
	return s
}

//fault:claim-never-expires
//fault:claim-outlasts-a-leader
//fault:dismissal-outlasts-a-response
//fault:repeated-claim-starts-over
func TestDeadAddressIsNotAwaited(t *testing.T) {
	for what, then := range map[string]func(*State){
		"nothing":     func(*State) {},
		"a response":  func(s *State) { s.Receive(s.reportOf("b")) },
		"a rejection": func(s *State) { s.CallFailed("b", api.ErrFormat) },
		"a pause":     (*State).Paused,
		"a long time": func(s *State) { s.pass(claimFor, "a", "b") },
		"a leader":    func(s *State) { s.Update(Facts{Leader: "c"}) },
	} {
		s := newWaiter(member.ClusterID{})
		s.repeat(Claim{Dead: []string{"b"}}, settleFor)
		require.False(t, s.isDismissed("b"), "the address has had no time to respond")
		s.repeat(Claim{Dead: []string{"b"}}, 1)
		then(s)
		require.Equal(t, what == "nothing", s.isDismissed("b"), "after %s", what)
	}
}

// A claim changes nothing unless it can be carried out.
//
//fault:loss-without-a-successor
//fault:loss-next-to-a-returned-voter
func TestClaimEndsTheCluster(t *testing.T) {
	for want, meanwhile := range map[string]func(*State, *Claim){
		"":                 func(*State, *Claim) {},
		"found 1 of the 2": func(s *State, _ *Claim) { s.MinReplicas = 2 },
		"--dead b":         func(_ *State, c *Claim) { c.Dead = nil },
		"lost quorum":      func(_ *State, c *Claim) { c.Lost = successor },
		"b is not dead": func(s *State, _ *Claim) {
			s.Receive(ReplicaReport{Ref: ref("b"), Address: "b", Cluster: lost, Member: true})
		},
	} {
		s, claim := newWaiter(lost), Claim{Dead: []string{"b"}, Lost: lost}
		s.repeat(claim, 1)
		meanwhile(s, &claim)
		s.repeat(claim, deadAfter)
		require.Equal(t, want == "", s.hasEnded(lost), want)
		require.Contains(t, s.Waiting(), want)
	}
}

//fault:claim-outranks-a-quorum
//fault:dead-hosts-elect-first
//fault:restart-looks-like-a-return
//fault:restart-interrupts-the-cluster
func TestWhoBelievesALoss(t *testing.T) {
	for _, c := range []struct {
		what                   string
		uptime, peer, unledFor time.Duration // peer is how long another member has seen the cluster run
		from                   member.ClusterID
		believes               bool
	}{
		{"a replica with a leader", time.Minute, 0, 0, successor, false},
		{"one in an election", time.Minute, 0, 3 * second, successor, false},
		{"one without a leader", time.Minute, 0, time.Minute, member.ClusterID{}, true},
		{"dead hosts that find a successor", 2 * second, second, 0, successor, true},
		{"before another member could respond", second, 0, 0, successor, false},
		{"a restart in a running cluster", 2 * second, time.Hour, 0, successor, false},
		{"a restart that finds only the claim", 2 * second, second, 0, member.ClusterID{}, false},
	} {
		s := newNewcomer()
		s.Update(Facts{Cluster: lost, Leader: "c"})
		for range c.uptime / second {
			s.Advance(s.now + second)
			s.Update(s.facts)
		}
		s.leaderAt = s.now - c.unledFor
		s.Receive(ReplicaReport{Ref: ref("c"), Address: "c", Cluster: lost, Steady: c.peer})
		s.Receive(ReplicaReport{
			Ref: ref("b"), Address: "b", Cluster: c.from, Endings: []member.Ending{{Cluster: lost, Lost: true}},
		})
		require.Equal(t, c.believes, s.hasEnded(lost), c.what)
	}
}

var leaderOfLost = ReplicaReport{Ref: ref("b"), Address: "b", Cluster: lost, Member: true, Roster: new(Roster)}

//fault:leader-does-not-refute-the-claim
//fault:restart-revives-the-claim
func TestLeaderRefutesTheLoss(t *testing.T) {
	s := newSurvivor()
	s.Receive(leaderOfLost)
	require.Equal(t, lost, s.Cluster())
	require.Empty(t, s.Report().Endings)
	require.True(t, s.kept().Exists(), "that leader might not last")
	require.False(t, NewState(s.Config).hasEnded(lost), "a restart has revived the claim")
}

// The successor stops granting next to the old leader, and then waits for its latest leases.
//
//fault:successor-ignores-the-old-leader
//fault:claim-hides-the-real-end
//fault:successor-never-finds-the-old-leader
func TestSuccessorMeetsTheOldLeader(t *testing.T) {
	s := newSurvivor()
	s.Update(Facts{Cluster: successor})
	s.Receive(ReplicaReport{Ref: ref("c"), Address: "c", Cluster: lost, Leader: "b"})
	require.Equal(t, []string{"b"}, s.hints(), "discovery might list only a follower")
	s.Receive(leaderOfLost)
	require.Contains(t, s.Suspension().Reason, "second cluster")
	s.Receive(ReplicaReport{
		Ref: ref("b"), Address: "b", Endings: []member.Ending{{Cluster: lost, Token: 9, Quiet: time.Minute}},
	})
	require.Equal(t, member.Ending{Cluster: lost, Token: 9, Quiet: time.Minute}, s.Awaiting())
}

//fault:size-decides-after-a-recovery
//fault:suspended-cluster-looks-steady
func TestOnlyALostClusterYieldsToItsSuccessor(t *testing.T) {
	for what, then := range map[string]func(*world, *replica){
		"a stall":      func(w *world, r *replica) { w.pause(r, 50*second) },
		"a freeze":     func(w *world, r *replica) { w.pause(r, 2*time.Minute) },
		"a suspension": func(_ *world, r *replica) { r.skew = time.Hour },
		"a restart":    (*world).boot,
	} {
		w, r := soleVoter(t)
		w.run(10 * second)
		younger := ReplicaReport{Cluster: member.NewClusterID(epoch.Add(w.now)), Roster: &Roster{Spares: 3}}
		w.run(second)
		then(w, r)
		w.run(3 * time.Minute)
		younger.Clock = api.WallTime(epoch.Add(w.now).UnixNano())
		require.False(t, r.outranks(&younger), "an unrelated, larger cluster, after %s", what)
		younger.Roster.Predecessors = []string{r.Cluster().String()}
		require.Equal(t, what == "a stall", r.outranks(&younger), "its successor, after %s", what)
	}
}

//fault:returned-cluster-looks-steady
func TestWaitingIsNotRunning(t *testing.T) {
	s := newNewcomer()
	s.Update(Facts{Cluster: lost})
	s.pass(30 * second)
	require.Zero(t, s.Report().Steady, "before the first leader")
	s.Update(Facts{Cluster: lost, Leader: "b"})
	s.facts.Leader = ""
	s.pass(2 * time.Minute)
	require.Zero(t, s.Report().Steady, "after quorum loss")
}

//fault:second-operator-shortens-the-wait
func TestClaimsOfTwoOperatorsCombine(t *testing.T) {
	s := newWaiter(lost)
	s.repeat(Claim{Dead: []string{"b"}, Lost: lost, Quiet: time.Hour, Token: 9}, 1)
	s.repeat(Claim{Dead: []string{"b"}, Lost: lost, Clean: true}, deadAfter)
	e, _ := s.endingOf(lost)
	require.True(t, e.Quiet > 59*time.Minute && e.Token == 9 && !e.Clean, "%+v", e)
}

func TestInterruptedClaimEndsNothing(t *testing.T) {
	s := newWaiter(lost)
	s.repeat(Claim{Dead: []string{"b"}, Lost: lost}, 2)
	s.pass(time.Minute, "a", "b")
	require.False(t, s.hasEnded(lost))
}
