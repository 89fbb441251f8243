package autopilot

import (
	"slices"
	"time"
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
	if c != nil && c.lost && c == w.clusters[len(w.clusters)-1] {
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

// declareLost is lockd fleet recover.
func (w *world) declareLost(c *simCluster) {
	w.trace("%v is declared lost", c)
	c.lost = true
	for _, i := range w.rng.Perm(len(w.replicas)) {
		if r := w.replicas[i]; r.Cluster() == c.id && r.pilot.DeclareLost(leaseTTL) == nil {
			return
		}
	}
	w.failf("no replica can declare %v lost", c)
}

// replaceAll is a rolling deployment that waits for readiness.
func (w *world) replaceAll() {
	for _, old := range w.replicas {
		next := w.start()
		w.await("readiness", func() bool { return next.wasReady })
		w.terminate(old, leaveTimeout)
		w.await("an exit", func() bool { return !slices.Contains(w.replicas, old) })
	}
}

func (w *world) await(what string, done func() bool) {
	for end := w.now + 120*second; !done() && len(w.problems) == 0; w.run(tick) {
		if w.now > end {
			w.failf("the fleet is stuck before %s", what)
		}
	}
}

// repair settles a fleet, with one of the operator's remedies wherever it needs one.
func (w *world) repair(remedy func(*simCluster)) {
	for w.settle(); len(w.problems) == 0 && w.disorder() != ""; w.settle() {
		c := w.awaitingOperator()
		if c.lost {
			w.failf("the fleet is stuck after a recovery: %s", w.disorder())
		}
		remedy(c)
	}
}

func (w *world) replaceTwice(*simCluster) {
	w.replaceAll()
	w.replaceAll()
	w.await("a new cluster", func() bool { return w.disorder() == "" })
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

func (w *world) deployedWithoutQuorum() { w.replaceTwice(w.withoutQuorum()) }

// evictedSurvivors stops the survivors before or during a recovery, and starts them again. The
// recovery waits meanwhile, because a program without lockd is listed.
func (w *world) evictedSurvivors() {
	c := w.withoutQuorum()
	w.dns.foreign = true
	w.run(3 * second)
	survivors := slices.DeleteFunc(slices.Clone(w.replicas), func(r *replica) bool { return r.disk.cluster == nil })
	w.declareLost(c)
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
	w.repair(w.declareLost)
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
