package autopilot

import (
	"cmp"
	"slices"
	"time"
)

// situations are histories that random events would seldom make, or whose outcome is specified
// more closely than by the invariants. Their details and timing are still random.
var situations = []func(*world){
	(*world).forcedDeletion, (*world).fullDisk, (*world).latePort, (*world).behindBalancer, (*world).largeCappedFleet,
	(*world).thawedVoter, (*world).staleDirectory, (*world).changingVerdict, (*world).wrongDiscovery,
	(*world).firstRollout, (*world).gracefulStop, (*world).stoppedPair, (*world).restartBelowMinimum,
	(*world).omittedCluster, (*world).unlistedCluster, (*world).lonelyNewcomer, (*world).leavingWitness,
	(*world).secondCrash, (*world).restartAfterMeeting, (*world).wrongClock, (*world).deployedWithoutDNS,
	(*world).movedDirectories, (*world).copiedDirectory, (*world).crashThenStop,
	(*world).deadHostStaysListed, (*world).evictedSurvivors, (*world).deposedSurvivor, (*world).crashedFounder,
	(*world).mistakenOperator, (*world).returningVoters, (*world).stalledRollout, (*world).fullStop,
}

// startFleet starts n replicas, and returns the cluster that they settle in.
func (w *world) startFleet(n int) *simCluster {
	for range n {
		w.start()
	}
	w.settle()
	if len(w.clusters) == 0 {
		return new(simCluster)
	}
	return w.clusters[len(w.clusters)-1]
}

// runningVoters returns a cluster's running voters, in random order.
func (w *world) runningVoters(c *simCluster) []*replica {
	all := w.quorum(c, anySide)
	w.rng.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
	return all
}

// requireKept requires a cluster to work for a while, and the fleet to settle in it.
func (w *world) requireKept(c *simCluster, d time.Duration) {
	for end := w.now + d; w.now < end && len(w.problems) == 0; w.run(tick) {
		if c.hasEnded() || w.quorum(c, anySide) == nil {
			w.failf("the working cluster has ended, or its quorum is lost: %s", w.describe(c))
		}
	}
	w.settle()
}

// forcedDeletion gives all voters but one two seconds to leave, and starts their replacements.
func (w *world) forcedDeletion() {
	c := w.startFleet(3 + w.rng.IntN(4))
	for i, r := range w.runningVoters(c) {
		if i > 0 {
			w.terminate(r, 2*second)
			w.start()
		}
	}
	w.requireKept(c, 10*second)
}

// stalledRollout replaces all replicas at once by ready ones, of which at first only some have the
// log. Any replica can stall, from just before that, for up to the time that the platform allows.
func (w *world) stalledRollout() {
	c := w.startFleet(1 + w.rng.IntN(5))
	old := w.replicas
	w.startFleet(1 + w.rng.IntN(5))
	deadline := w.now + leaveFor - 10*second // the handover itself takes a few seconds
	stall := func(among []*replica, one int) {
		for _, r := range among {
			if w.rng.IntN(one) == 0 && !w.isPaused(r) && w.now < deadline {
				w.pause(r, time.Duration(w.rng.Int64N(int64(deadline-w.now))))
			}
		}
	}
	stall(w.replicas[len(old):], 1+w.rng.IntN(2))
	w.run(time.Duration(w.rng.IntN(5)) * second)
	for _, r := range old {
		w.terminate(r, leaveFor)
	}
	for range 3 {
		w.run(time.Duration(w.rng.IntN(8)) * tick)
		stall(w.replicas, 5)
	}
	w.requireKept(c, leaveFor)
}

// fullStop stops all replicas, together or in turn. None must wait for another that has left.
func (w *world) fullStop() {
	w.dns.capped = false
	c := w.startFleet(1 + w.rng.IntN(8))
	gap := w.rng.IntN(8)
	for _, i := range w.rng.Perm(len(w.replicas)) {
		all := slices.DeleteFunc(slices.Clone(w.replicas), func(r *replica) bool { return r.leftAt > 0 })
		w.terminate(all[i%len(all)], leaveFor)
		w.run(time.Duration(w.rng.IntN(1+gap)) * tick)
	}
	w.run(deadAfter * second)
	if len(w.replicas) > 0 || !c.hasEnded() {
		w.failf("%d replicas still run, or the cluster has not ended", len(w.replicas))
	}
}

// fullDisk fills a voter's disk, and later crashes another voter.
func (w *world) fullDisk() {
	w.config.Voters = 3
	c := w.startFleet(4 + w.rng.IntN(3))
	if voters := w.runningVoters(c); voters != nil {
		voters[0].full = true
		w.run(8 * second)
		w.crash(voters[1])
		w.run(tick)
		if w.quorum(c, anySide) == nil {
			w.failf("quorum is lost next to a sound standby: %s", w.describe(c))
		}
		voters[0].full = false
		w.start()
	}
	w.requireKept(c, 10*second)
}

// latePort replaces the only replica by one that can call, but accepts connections only later.
func (w *world) latePort() {
	c := w.startFleet(1)
	old := w.pick()
	w.start().opensAt = w.now + time.Duration(4+w.rng.IntN(12))*second
	w.run(time.Duration(w.dns.lagMax)*tick + 3*second)
	w.terminate(old, leaveTimeout)
	w.requireKept(c, leaveTimeout)
}

// behindBalancer lists only an address that leads to any replica. If they all advertise it, they
// can tell only while more than one runs.
func (w *world) behindBalancer() {
	w.dns.balanced, w.dns.advertised = true, w.rng.IntN(2) == 0
	for range 2 + w.rng.IntN(3) {
		w.start()
	}
	w.run(40 * second)
	if len(w.clusters) > 1 || len(w.alarms) == 0 {
		w.failf("%d clusters and %d alarms behind a balancer", len(w.clusters), len(w.alarms))
	}
}

func (w *world) largeCappedFleet() {
	w.dns.capped = true
	w.requireKept(w.startFleet(10+w.rng.IntN(6)), second)
}

// omittedCluster starts replicas that cannot reach the cluster, and whose answers often omit it.
func (w *world) omittedCluster() {
	w.startFleet(1)
	w.dns.capped, w.partitioned = true, true
	for range 4 {
		w.start().side = 1
	}
	w.run(20 * second)
	w.heal()
	w.settle()
}

// unlistedCluster starts a replica that cannot find the cluster, but that the cluster can find.
func (w *world) unlistedCluster() {
	c := w.startFleet(1 + w.rng.IntN(3))
	w.dns.dropped = w.replicas
	w.run(3 * second)
	w.start()
	w.requireKept(c, 10*second)
}

// lonelyNewcomer starts a replica where it finds too few others.
func (w *world) lonelyNewcomer() {
	w.config.MinReplicas, w.dns.bySide = 3, true
	c := w.startFleet(3)
	w.partitioned = true
	w.start().side = 1
	w.run(10 * second)
	w.heal()
	w.requireKept(c, second)
}

// leavingWitness starts a replica that hears of the cluster only from an unlisted, leaving member.
func (w *world) leavingWitness() {
	c := w.startFleet(3)
	w.partitioned, w.dns.dropped = true, w.replicas
	if voters := w.runningVoters(c); voters != nil {
		voters[0].side = 1
		w.terminate(voters[0], leaveTimeout)
	}
	w.run(3 * second)
	w.start().side = 1
	w.run(10 * second)
	w.heal()
	w.settle()
}

// secondCrash crashes two of five voters, while a third leaves.
func (w *world) secondCrash() {
	w.config.Voters, w.steps = 5, 1
	c := w.startFleet(5)
	voters := slices.DeleteFunc(w.runningVoters(c), func(r *replica) bool { return r == c.leader })
	if len(voters) == 4 {
		w.crash(voters[0])
		w.terminate(voters[1], leaveTimeout)
		w.run(time.Duration(1+w.rng.IntN(3)) * tick)
		w.crash(voters[2])
	}
	w.requireKept(c, 10*second)
}

// thawedVoter pauses and unlists the only replica until another has formed a cluster.
func (w *world) thawedVoter() {
	w.startFleet(1)
	first := w.pick()
	w.dns.dropped = []*replica{first}
	w.pause(first, 30*second)
	w.run(5 * second)
	w.start()
	w.run(25 * second)
	w.dns.dropped = nil
	w.settle()
}

// staleDirectory brings back the only replica of an old cluster, next to a working one.
func (w *world) staleDirectory() {
	w.startFleet(1)
	old := w.pick()
	w.exit(old)
	w.freed = nil
	w.run(5 * second)
	c := w.startFleet(3 + w.rng.IntN(3))
	w.boot(old)
	w.replicas = append(w.replicas, old)
	w.requireKept(c, 20*second)
}

// changingVerdict lets two clusters of about the same size meet, while their replicas come and go
// and their leaders change.
func (w *world) changingVerdict() {
	w.config.Voters, w.dns.bySide, w.errorsIn = 3, true, 3
	w.partitioned = true
	for side := range 2 {
		for range 3 + w.rng.IntN(2) {
			w.start().side = side
		}
	}
	w.run(30 * second)
	w.heal()
	for range 40 {
		for _, c := range w.clusters {
			if c.leader != nil && w.rng.IntN(8) == 0 {
				w.trace("%s restarts", c.leader.disk.ID)
				w.boot(c.leader)
			}
		}
		if r := w.pick(); !r.isVoter() && w.rng.IntN(4) == 0 {
			w.crash(r)
			w.start()
		}
		w.run(tick)
	}
	w.errorsIn = 0
	w.settle()
}

// restartAfterMeeting restarts every replica while the winner waits for the loser's leases.
func (w *world) restartAfterMeeting() {
	w.dns.bySide, w.partitioned = true, true
	for _, side := range []int{0, 0, 0, 1} {
		w.start().side = side
	}
	w.run(20 * second)
	w.heal()
	for end := w.now + 10*second; w.now < end && len(w.problems) == 0; w.run(tick) {
		if slices.ContainsFunc(w.clusters, (*simCluster).hasEnded) {
			break
		}
	}
	w.run(second)
	for _, r := range w.replicas {
		w.boot(r)
	}
	w.settle()
}

// wrongDiscovery checks A5: discovery fails, or omits any of the replicas, or lists a stranger.
func (w *world) wrongDiscovery() {
	c := w.startFleet(1 + w.rng.IntN(6))
	changes := c.changes
	for range 3 {
		w.dns.failing, w.dns.foreign = w.rng.IntN(2) == 0, w.rng.IntN(2) == 0
		w.dns.dropped = w.replicas[w.rng.IntN(len(w.replicas)):]
		for end := w.now + 45*second; w.now < end && len(w.problems) == 0; w.run(tick) {
			if c.grantedAt != w.now || c.changes != changes {
				w.failf("discovery has stopped the cluster, or changed its members: %s", w.describe(c))
			}
		}
	}
}

// deployedWithoutDNS stops the old replica if its successor becomes ready while lookups fail.
func (w *world) deployedWithoutDNS() {
	c := w.startFleet(1)
	w.dns.failing = true
	old, next := w.pick(), w.start()
	w.run(2 * listingLag * second)
	w.dns.failing = next.wasReady
	w.await("readiness", func() bool { return next.wasReady })
	w.terminate(old, leaveTimeout)
	w.requireKept(c, leaveTimeout)
}

// restartBelowMinimum scales a fleet to fewer than MinReplicas, and restarts its only voter.
func (w *world) restartBelowMinimum() {
	w.config.MinReplicas = 3
	c := w.startFleet(3)
	for _, r := range w.replicas[1:] {
		w.terminate(r, leaveTimeout)
	}
	w.settle()
	w.boot(w.pick())
	w.requireKept(c, second)
}

// wrongClock forms and deploys a fleet in which one clock is years off. Whenever a leader grants,
// the floor that it would derive must be right.
func (w *world) wrongClock() {
	w.config.MinReplicas = 3
	for range 3 + w.rng.IntN(3) {
		w.start()
	}
	founder := slices.MinFunc(w.replicas, func(a, b *replica) int { return cmp.Compare(a.address, b.address) })
	founder.skew = time.Duration(1-2*w.rng.IntN(2)) * 3 * 365 * 24 * time.Hour
	for i := range 120 {
		w.run(tick)
		if r := w.pick(); i%24 == 0 && r.wasReady && r.leftAt == 0 {
			w.start()
			w.run(2 * second)
			w.terminate(r, leaveTimeout)
		}
		for _, c := range w.clusters {
			if c.leader != nil && c.grantedAt == w.now {
				w.checkFloor(c)
			}
		}
	}
	w.settle()
}

// firstRollout starts replicas next to a listed program without lockd, which the platform stops
// only when they are ready.
func (w *world) firstRollout() {
	w.dns.foreign = true
	for range 3 {
		r := w.start()
		w.run((listingLag + 1) * second)
		if !r.wasReady || len(w.clusters) > 0 {
			w.failf("%d clusters, and a replica holds up the rollout: %s", len(w.clusters), r.Unready())
		}
	}
	w.dns.foreign = false
	w.settle()
}

// stoppedPair stops the leader and the only standby together, and neither comes back.
func (w *world) stoppedPair() {
	w.config.Voters = 3
	c := w.startFleet(4)
	pair := slices.DeleteFunc(slices.Clone(w.replicas), func(r *replica) bool { return r.isVoter() && r != c.leader })
	w.rng.Shuffle(len(pair), func(i, k int) { pair[i], pair[k] = pair[k], pair[i] })
	for _, r := range pair {
		r.pilot.with(func(s *State) { s.Stop() })
		r.leftAt, r.grace, w.anyLeft = w.now, 5*second/2, true // as long as lockd serve waits
		w.run(time.Duration(w.rng.IntN(2)) * tick)
	}
	w.requireKept(c, 10*second)
}

// gracefulStop stops a voter that has a standby, and that does not come back.
func (w *world) gracefulStop() {
	c := w.startFleet(2 + 4*w.rng.IntN(2))
	w.run(stableAfter * second)
	if voters := w.runningVoters(c); voters != nil {
		r := voters[0]
		r.pilot.with(func(s *State) { s.Stop() })
		w.run(freshFor * second)
		if own, _ := find(c.members, r.disk.Ref); own.Voter && r.stopping {
			w.failf("a voter that stops keeps its vote: %s", w.describe(c))
		}
		w.crash(r)
	}
	w.requireKept(c, 10*second)
}
