package autopilot

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// thawedVoters freezes two voters of three, until a successor has granted a lock. While the two
// clusters meet, the old one can lose its leader. It reports whether that cluster has continued.
func (w *world) thawedVoters() (outlived bool) {
	w.config.Voters, w.dns.capped = 3, false
	c := w.startFleet(3)
	w.run(time.Duration(w.rng.IntN(2)) * steadyFor * second)
	frozen := slices.Clone(w.replicas[1:])
	for _, r := range frozen {
		w.pause(r, time.Hour)
	}
	w.run(2 * deadAfter * second)
	w.recoverAt(w.replicas[0])
	w.await("the successor's first grant", func() bool { return len(w.clusters) > 1 && w.clusters[1].grantedAt > 0 })
	for _, r := range frozen {
		r.wakesAt = w.now
	}
	w.run(time.Duration(w.rng.IntN(40)) * tick)
	switch fault := w.rng.IntN(3); {
	case c.leader == nil:
	case fault == 0:
		w.depose(c)
	case fault == 1:
		w.boot(c.leader)
	}
	w.settle()
	return c.grantedAt == w.now
}

//fault:successor-is-ignored
//fault:returned-cluster-renews-at-once
//fault:wind-down-never-ends
func TestThawedClusterRevivesNoGrant(t *testing.T) {
	t.Parallel()
	outlived := 0
	for seed := range uint64(40) {
		w := newWorld(seed, func(string, ...any) {})
		if w.thawedVoters() {
			outlived++
		}
		require.Empty(t, w.problems, "seed %d", seed)
	}
	require.NotZero(t, outlived, "the successor has always prevailed")
}

// A renewal can arrive before any of the Pilot's goroutines has run again.
//
//fault:thawed-leader-renews
func TestThawedLeaderIsSuspendedAtOnce(t *testing.T) {
	w := newWorld(0, func(string, ...any) {})
	leader := w.startFleet(5).leader
	w.now += (deadAfter - 1) * second
	require.False(t, leader.pilot.Suspended(), "no recovery can have begun")
	w.now += 2 * second
	require.True(t, leader.pilot.Suspended())
}

// The host was suspended, so only its wall clock shows the pause.
func TestWallClockRevealsAnOutage(t *testing.T) {
	w := newWorld(0, func(string, ...any) {})
	leader := w.startFleet(5).leader
	w.now += tick
	leader.skew += 2 * deadAfter * second
	leader.pilot.with(func(*State) {})
	require.True(t, leader.pilot.Suspended())
}

func TestLookingEndsOnceAllHaveReplied(t *testing.T) {
	s := newLeader(Config{}, "a", "b", "c")
	before := s.now
	s.Advance(s.now + 2*deadAfter*second)
	s.Update(s.facts)
	s.pass(second, "a", "b", "c")
	ours := func(id string) ReplicaReport { return ReplicaReport{Ref: ref(id), Address: id, Cluster: s.cluster} }
	s.ReceiveReply("b", s.now, ours("b"))
	require.Equal(t, []string{"c"}, slices.Compact(s.toAccountFor()))

	s.Receive(ours("c"))
	s.ReceiveReply("c", before, ours("c"))
	require.True(t, s.isLooking(), "a report from before the outage counts")
	s.ReceiveReply("c", s.now, ReplicaReport{Ref: ref("c"), Address: "c", Cluster: youngest})
	require.True(t, s.isLooking(), "a replica of another cluster counts")
	s.ReceiveReply("c", s.now, ours("c"))
	require.Empty(t, s.Suspension().Reason)
}

func TestFollowerReliesOnALeaderThatServes(t *testing.T) {
	for what, c := range map[string]struct {
		change func(r *ReplicaReport, asked *time.Duration)
		looks  bool
	}{
		"a leader that serves":     {func(*ReplicaReport, *time.Duration) {}, false},
		"a suspended leader":       {func(r *ReplicaReport, _ *time.Duration) { r.Roster.Suspended = "it looks" }, true},
		"a follower":               {func(r *ReplicaReport, _ *time.Duration) { r.Roster = nil }, true},
		"another cluster's leader": {func(r *ReplicaReport, _ *time.Duration) { r.Cluster = youngest }, true},
		"a reply to an older call": {func(_ *ReplicaReport, asked *time.Duration) { *asked -= time.Second }, true},
	} {
		s := newLeader(Config{}, "a", "b", "c")
		s.facts.Leads, s.facts.Leader = false, "b"
		s.Update(s.facts)
		s.returnedAt = s.now
		r, asked := ReplicaReport{Ref: ref("b"), Address: "b", Cluster: s.cluster, Roster: new(Roster)}, s.now
		c.change(&r, &asked)
		s.ReceiveReply("b", asked, r)
		require.Equal(t, c.looks, s.isLooking(), what)
	}
}

//fault:thawed-leader-claims-to-serve
func TestThawedLeaderReportsItsSuspension(t *testing.T) {
	w := newWorld(0, func(string, ...any) {})
	leader := w.startFleet(5).leader
	w.now += 2 * deadAfter * second
	leader.pilot.with(func(s *State) { require.NotEmpty(t, s.currentRoster().Suspended) })
}

func TestWhoRevealsASuccessor(t *testing.T) {
	for what, c := range map[string]struct {
		change  func(*State, *ReplicaReport)
		reveals bool
	}{
		"its member":               {func(*State, *ReplicaReport) {}, true},
		"its spare":                {func(_ *State, r *ReplicaReport) { r.Member = false }, false},
		"a member that waits":      {func(_ *State, r *ReplicaReport) { r.Unused = true }, false},
		"another cluster's member": {func(_ *State, r *ReplicaReport) { r.Endings = nil }, false},
		"its member, again":        {func(s *State, _ *ReplicaReport) { s.outlived = youngest }, false},
		"its leader, again":        {func(s *State, r *ReplicaReport) { s.outlived, r.Roster = youngest, new(Roster) }, true},
	} {
		s := newLeader(Config{}, "a")
		r := ReplicaReport{
			Ref: ref("b"), Address: "b", Cluster: youngest, Member: true,
			Endings: []member.Ending{{Cluster: s.cluster, Lost: true}},
		}
		c.change(s, &r)
		s.Receive(r)
		require.Equal(t, c.reveals, s.successor.Known(), what)
	}
}
