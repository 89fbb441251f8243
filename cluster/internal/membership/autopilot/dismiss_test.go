package autopilot

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// A fleet starts twice next to a dead address, which is the lowest, so that no replica surveys. The
// operator can choose any replica, and the wait for old leases outlasts that replica's restart.
//
//fault:dismissal-skips-the-wait
func TestFleetFormsWithoutADeadAddress(t *testing.T) {
	const quiet = 40 * second
	for seed := range uint64(30) {
		w := newWorld(seed, func(string, ...any) {})
		w.dns.foreign, w.dns.capped, w.config.MinReplicas = true, false, 2
		for round := range 2 {
			for range 2 + w.rng.IntN(8) {
				w.start()
			}
			w.run(30 * second)
			require.Len(t, w.clusters, round, "seed %d: it has not waited for the operator", seed)
			founder, declaredAt := w.pick(), w.now
			require.NoError(t, founder.pilot.DeclareLost(quiet), "seed %d", seed)
			w.await("a cluster", func() bool { return len(w.clusters) > round })
			require.Empty(t, w.problems, "seed %d", seed)
			w.boot(founder)
			w.await("a grant", func() bool { return w.clusters[round].grantedAt != never })
			require.GreaterOrEqual(t, w.now, declaredAt+quiet, "seed %d", seed)
			w.settle()
			require.Empty(t, w.problems, "seed %d", seed)
			require.Len(t, w.clusters, round+1, "seed %d", seed)
			for _, r := range w.replicas {
				w.crash(r)
			}
		}
	}
}

// After quorum loss, only the survivor with the best log accepts the dismissal.
func TestDismissalKeepsTheBestLog(t *testing.T) {
	for seed := range uint64(30) {
		w := newWorld(seed, func(string, ...any) {})
		c := w.withoutQuorum()
		w.dns.foreign = true
		w.run(5 * second)
		w.declareLost(c)
		w.run(30 * second)
		require.Len(t, w.clusters, 1, "seed %d: the silent address might have a better log", seed)
		for _, r := range w.replicas {
			if err := r.pilot.DeclareLost(leaseTTL); err != nil {
				require.ErrorContains(t, err, "to form the cluster", "seed %d", seed)
			}
		}
		w.requireRestored(c)
		require.Empty(t, w.problems, "seed %d", seed)
	}
}

// newWaiter returns a replica that has waited for the address b for a minute.
func newWaiter() *State {
	s := newNewcomer()
	s.pass(time.Minute, "a", "b")
	s.CallFailed("b", errTimeout)
	return s
}

func TestDismissalIsRefused(t *testing.T) {
	for want, before := range map[string]func(*State){
		"less than 7s":            (*State).Paused,
		"found 1 of the 2":        func(s *State) { s.MinReplicas = 2 },
		"rejects it":              func(s *State) { s.CallFailed("b", transport.ErrKey) },
		"every listed address":    func(s *State) { s.Receive(s.reportOf("b")) },
		"does not list":           func(s *State) { s.pass(time.Minute, "b") },
		"at c knows of a cluster": func(s *State) { s.Receive(ReplicaReport{Ref: ref("c"), Address: "c", Cluster: lost}) },
	} {
		s := newWaiter()
		before(s)
		require.ErrorContains(t, s.DismissSilent(successor, time.Second), want)
		require.False(t, s.dismisses(), want)
		require.Empty(t, s.endings, want)
	}
}

//fault:dismissal-never-expires
//fault:dismissal-outlasts-a-response
//fault:dismissal-outlasts-its-cluster
func TestDismissalEnds(t *testing.T) {
	for what, then := range map[string]func(*State){
		"nothing":       func(*State) {},
		"a response":    func(s *State) { s.Receive(s.reportOf("b")) },
		"a rejection":   func(s *State) { s.CallFailed("b", api.ErrFormat) },
		"a long time":   func(s *State) { s.pass(forgetAfter*time.Second, "a", "b") },
		"a new address": func(s *State) { s.pass(time.Second, "a", "b", "c") },
		"a cluster": func(s *State) {
			s.adopt(lost)
			s.End(member.Ending{Cluster: lost})
		},
	} {
		s := newWaiter()
		require.NoError(t, s.DismissSilent(successor, time.Second))
		require.Contains(t, s.Waiting(), "a few seconds", "the address has had no time to respond")
		then(s)
		s.pass((settleFor+1)*time.Second, "a", "b")
		_, forms := s.MayForm()
		require.Equal(t, what == "nothing", forms, "after %s", what)
	}
}

// A script retries the command until the fleet grants locks.
//
//fault:repeated-dismissal-starts-over
func TestDismissalCanBeRepeated(t *testing.T) {
	s := newWaiter()
	s.End(member.Ending{Cluster: lost, Lost: true})
	for range 2 {
		for range 2 * endingsMax {
			require.NoError(t, s.DismissSilent(successor, time.Second))
			s.pass(time.Second, "a", "b")
		}
		_, forms := s.MayForm()
		require.True(t, forms, s.Waiting())
		require.True(t, s.hasEnded(lost), "the lost cluster could return")
		s.pass(forgetAfter*time.Second, "a", "b")
	}
}

func TestDismissalKeepsTheLevel(t *testing.T) {
	s := newWaiter()
	s.End(member.Ending{Cluster: lost, Level: 1})
	require.NoError(t, s.DismissSilent(successor, time.Second))
	require.Equal(t, api.Level(1), s.initialLevel(2))
}

// The new cluster's voters reboot just as the dead host does.
//
//fault:replica-defects-to-dismissed-cluster
func TestLeaderlessReplicaIgnoresADismissedCluster(t *testing.T) {
	own := successor.Overruling()
	for other, defects := range map[member.ClusterID]bool{oldest: false, youngest: true} {
		for _, isMember := range []bool{false, true} {
			s := newNewcomer()
			s.adopt(own)
			s.pass(time.Minute, "a")
			if isMember {
				s.facts.Cluster = own
			}
			s.Receive(ReplicaReport{Ref: ref("rival"), Address: "rival", Cluster: other, Roster: new(Roster)})
			_, retires := s.Retirement()
			require.Equal(t, defects, retires || s.cluster != own, "to %v, as a member: %t", other, isMember)
		}
	}
}

// Only a successor with the lost cluster's state takes its place.
func TestRecoveredClusterStillOverrules(t *testing.T) {
	for _, wasLost := range []bool{false, true} {
		w := newWorld(1, func(string, ...any) {})
		founder := w.start().pilot
		require.NoError(t, founder.form(&decisions{ended: member.Ending{Cluster: lost.Overruling(), Lost: wasLost}}))
		require.Equal(t, wasLost, founder.node.Record().Cluster.Overrules())
	}
}
