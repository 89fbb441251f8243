package autopilot

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// This file has the operator, and the histories of quorum loss.

// A simLog is what is true of a log that a node has set aside.
type simLog struct {
	cluster *simCluster
	changes uint64 // the committed ones that it has
}

// checkDeletion checks A7 when a replica that has left deletes its directory.
func (w *world) checkDeletion(r *replica) {
	c := r.disk.aside.cluster
	if r.disk.cluster != nil {
		c = r.disk.cluster
	}
	if r.disk.cluster != nil && r.isVoter() && !c.hasEnded() && !c.lost && !r.disk.Retired.Cluster.Known() {
		w.failf("%s deletes the log of a voter of %v", r.disk.ID, c)
	}
	if c != nil && c.lost && c.leader == nil && !c.hasEnded() && c == w.clusters[len(w.clusters)-1] {
		w.failf("%s deletes its log of %v, which has no successor yet", r.disk.ID, c)
	}
}

// checkRestore checks A7 when a replica forms a cluster.
func (w *world) checkRestore(founder *replica, c *simCluster) {
	for _, r := range w.replicas {
		kept, used := r.disk.aside, founder.disk.aside
		if !r.disk.Previous.Kept().Exists() || !w.wasTold(founder, r.address, second) {
			continue
		}
		if !c.inherited.Known() || kept.cluster == used.cluster && kept.changes > used.changes {
			w.failf("%v forms without the better log of %s", c, r.disk.ID)
		}
	}
}

// checkLoss checks A8.
func (w *world) checkLoss(c *simCluster) {
	isStrong := func(side int) bool {
		return w.quorum(c, side) != nil && len(w.runningOn(side)) >= w.config.MinReplicas
	}
	if !isStrong(0) && !isStrong(1) {
		c.weakAt = w.now
	}
	if c.lost || !slices.ContainsFunc(w.replicas, func(r *replica) bool { return r.hasEnded(c.id) }) {
		return
	}
	w.trace("%v is declared lost", c)
	c.lost = true
	if 2*w.config.MinReplicas > len(w.replicas) && w.now-c.weakAt > freshFor*second {
		w.failf("%v is ended as lost, but has a quorum", c)
	}
}

func (w *world) runningOn(side int) []*replica {
	return slices.DeleteFunc(slices.Clone(w.replicas), func(r *replica) bool { return r.side != side || w.isDeaf(r) })
}

// An operator runs lockd fleet recover without any of its refusals, and names whatever is silent.
type operator struct {
	side  int
	dead  []string
	lost  []member.ClusterID
	quiet time.Duration
	until time.Duration
}

// recoverAt starts a recovery from a replica's host, whatever the state of the fleet.
func (w *world) recoverAt(host *replica) {
	o := operator{side: host.side, quiet: leaseTTL, until: w.now + 20*second}
	running := w.runningOn(o.side)
	for _, r := range running {
		o.lost = append(o.lost, r.Cluster())
		o.dead = append(o.dead, r.discovery.view...)
		for _, m := range r.members {
			o.dead = append(o.dead, m.Address)
		}
	}
	slices.Sort(o.dead)
	o.dead = slices.DeleteFunc(slices.Compact(o.dead), func(address string) bool {
		return slices.Contains(running, w.at(address))
	})
	w.trace("an operator on side %d says that %v are dead", o.side, o.dead)
	w.operator = o
}

// remind repeats the operator's claim once a second.
func (w *world) remind() {
	o := &w.operator
	if w.now > o.until || w.now%second != 0 {
		return
	}
	told := make(map[member.ClusterID]bool)
	for _, r := range w.runningOn(o.side) {
		claim := Claim{Dead: o.dead, Quiet: o.quiet}
		if c := r.Cluster(); slices.Contains(o.lost, c) && !told[c] {
			claim.Lost, told[c] = c, true
		}
		r.pilot.Accept(claim)
	}
}

// declareLost recovers until the replicas have ended a cluster, and no further.
func (w *world) declareLost(c *simCluster) {
	w.recoverAt(w.pick())
	w.await("the end of the lost cluster", func() bool { return c.lost })
	w.operator = operator{}
}

func (w *world) await(what string, done func() bool) {
	for end := w.now + 120*second; !done() && len(w.problems) == 0; w.run(tick) {
		if w.now > end {
			w.failf("the fleet is stuck before %s", what)
		}
	}
}

// repair settles a fleet, with one recovery if it needs that.
func (w *world) repair() {
	w.settle()
	if len(w.problems) == 0 && w.disorder() != "" {
		w.recoverAt(w.pick())
		w.settle()
	}
	if why := w.disorder(); why != "" {
		w.failf("the fleet is stuck after a recovery: %s", why)
	}
}

// withoutQuorum starts a fleet, and crashes all of its voters but one.
func (w *world) withoutQuorum() *simCluster {
	w.config.Voters, w.dns.capped = 3, false
	c := w.startFleet(3 + w.rng.IntN(4))
	for i, r := range w.runningVoters(c) {
		if i > 0 {
			w.crash(r)
			w.start()
		}
	}
	w.run(2 * deadAfter * second)
	return c
}

// deadHostStaysListed loses quorum, and one run recovers although discovery lists a dead address.
func (w *world) deadHostStaysListed() {
	c := w.withoutQuorum()
	w.dns.foreign = true
	w.run(5 * second)
	w.requireRestored(c)
}

// mistakenOperator recovers at any moment, on any replica, while any are cut off from the quorum.
// Those can form a second cluster, and a larger one. Meanwhile a replica stalls or restarts, or
// there is an election.
func (w *world) mistakenOperator() {
	n := 3 + w.rng.IntN(5)
	w.config.Voters, w.dns.capped = 3, false
	w.config.MinReplicas = []int{1, n/2 + 1}[w.rng.IntN(2)]
	c := w.startFleet(n)
	for range 3 {
		w.partitioned = true
		for range w.rng.IntN(2 * n) {
			r := w.pick()
			r.side = 1
			if w.quorum(c, 0) == nil {
				r.side = 0
			}
		}
		w.run(time.Duration(w.rng.IntN(60)) * tick)
		w.recoverAt(w.pick())
		if stall := time.Duration(w.rng.IntN(50)) * second; w.rng.IntN(3) == 0 {
			w.pause(w.pick(), stall)
			w.run(stall + deadAfter*second)
		}
		w.run(time.Duration(w.rng.IntN(80)) * tick)
		w.heal()
		if c.leader != nil && w.rng.IntN(2) == 0 {
			w.depose(c)
		} else if w.rng.IntN(2) == 0 {
			w.boot(w.pick())
		}
		w.requireKept(c, 20*second)
	}
}

// returningVoters brings back the dead voters during or after a recovery, sometimes before their
// network. Either the cluster continues, or its successor does.
func (w *world) returningVoters() {
	w.config.Voters, w.dns.capped = 3, false
	c := w.startFleet(3)
	dead := slices.Clone(w.replicas[1:])
	for _, r := range dead {
		w.crash(r)
	}
	w.run(2 * deadAfter * second)
	w.recoverAt(w.pick())
	w.run(time.Duration(w.rng.IntN(80)) * tick)
	wasLost, hadSuccessor := c.lost, len(w.clusters) > 1
	if hadSuccessor {
		w.run(second)
	}
	for _, r := range dead {
		w.startAgain(r)
	}
	if hadSuccessor && w.rng.IntN(2) == 0 {
		w.partitioned, dead[0].side, dead[1].side = true, 1, 1
		w.run(20 * second)
		w.heal()
	}
	w.settle()
	if hadSuccessor && c.grantedAt == w.now || !wasLost && c.grantedAt != w.now {
		w.failf("the wrong cluster continues; %v had a successor: %v", c, hadSuccessor)
	}
}

// evictedSurvivors stops the survivors before or during a recovery, and starts them again. The
// recovery waits meanwhile, because a program without lockd is listed.
func (w *world) evictedSurvivors() {
	c := w.withoutQuorum()
	w.dns.foreign = true
	w.run(3 * second)
	survivors := slices.DeleteFunc(slices.Clone(w.replicas), func(r *replica) bool { return r.disk.cluster == nil })
	w.declareLost(c)
	w.run(tick)
	for _, r := range w.replicas {
		r.claim = Claim{}
	}
	for _, r := range survivors {
		w.run(time.Duration(w.rng.IntN(4)) * tick)
		w.terminate(r, 3*second)
	}
	w.run(5 * second)
	for _, r := range survivors {
		w.startAgain(r)
	}
	w.dns.foreign = false
	w.requireRestored(c)
}

// requireRestored requires the fleet to settle in a cluster that descends from a lost one.
func (w *world) requireRestored(c *simCluster) {
	w.repair()
	last := w.clusters[len(w.clusters)-1]
	if parent := w.cluster(last.inherited); parent != c && (parent == nil || parent.inherited != c.id) {
		w.failf("the state of %v is lost: %v has not restored it", c, last)
	}
}

// deposedSurvivor cuts a leader off, so that its log becomes the longest, but lacks what the next
// leader commits. Then the voters crash.
func (w *world) deposedSurvivor() {
	w.config.Voters, w.dns.capped = 3, false
	c := w.startFleet(5)
	if c.leader == nil {
		return
	}
	w.partitioned, c.leader.side = true, 1
	w.run(2 * deadAfter * second)
	for _, r := range w.runningVoters(c) {
		w.crash(r)
	}
	w.heal()
	w.requireRestored(c)
}

// crashedFounder recovers, and crashes the successor's founder before any other replica has caught
// up with it. The second successor must restore the first cluster's state.
func (w *world) crashedFounder() {
	c := w.withoutQuorum()
	w.declareLost(c)
	w.await("a successor", func() bool { return len(w.clusters) > 1 })
	w.run(time.Duration(1+w.rng.IntN(3)) * tick)
	if first := w.clusters[len(w.clusters)-1]; first.leader != nil && w.voters(first) == 1 && len(c.members) > 3 {
		w.crash(first.leader)
	}
	w.requireRestored(c)
}
