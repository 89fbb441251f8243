package autopilot

import (
	"errors"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// This file models what becomes of directories and backups. Every directory is a default one.

func (r *replica) isUnconfirmed() bool { return r.disk.cluster != nil && r.disk.address != r.address }

// claim is what a start does to a directory that belongs to no cluster.
func (w *world) claim(r *replica) {
	if r.disk.cluster != nil {
		return
	}
	if r.disk.address != "" && r.disk.address != r.address {
		r.disk.Ref = w.newRef()
	}
	r.disk.address = r.address
}

// startOn starts a replica on another's directory, or a copy of it, usually at a new address.
func (w *world) startOn(other *replica) *replica {
	r := w.start()
	w.trace("it has the directory of %s", other.disk.ID)
	r.disk, r.members, r.changes = other.disk, other.members, other.changes
	w.boot(r)
	return r
}

func (n simNode) Confirm() error {
	w, r := n.w, n.r
	w.trace("%s resumes at %s", r.disk.ID, r.address)
	for _, other := range w.replicas {
		if other != r && other.disk.Ref == r.disk.Ref && !other.isUnconfirmed() && w.accepts(r, other) {
			w.failf("%s has two votes, at %s and %s", r.disk.ID, r.address, other.address)
		}
	}
	r.disk.address = r.address
	c := r.disk.cluster
	c.members = slices.Clone(c.members)
	for i := range c.members {
		if c.members[i].Ref == r.disk.Ref {
			c.members[i].Address = r.address
		}
	}
	return nil
}

func (n simNode) SetAside(why error) {
	n.w.trace("%s sets its directory aside: %v", n.r.disk.ID, why)
	n.r.disk, n.r.members, n.r.changes = disk{Ref: n.w.newRef()}, nil, 0
}

func (n simNode) Backup(cluster member.ClusterID) ([]byte, error) {
	is := func(c *simCluster) bool { return c != nil && c.id == cluster }
	if !is(n.r.disk.cluster) && !is(n.w.keptOn(n.r)) {
		n.w.failf("%s hands over a state that it does not have", n.r.disk.ID)
	}
	return cluster[:], nil
}

func (n simNode) Inherit(record member.Retirement, _ []byte) error {
	n.w.trace("%s is an heir", n.r.disk.ID)
	n.r.disk.retired = record
	if !record.Ended {
		n.r.disk.seen = record.Cluster
	}
	return nil
}

func (n simNode) Disinherit() error {
	n.w.trace("%s discards its backup", n.r.disk.ID)
	n.r.disk.retired.Backup, n.r.disk.retired.LastIndex = false, 0
	return nil
}

// bequeath is one transfer of a backup.
func (w *world) bequeath(from *replica, address string, offer Offer) {
	from.pilot.bequeath(address, offer, func(offer Offer, backup []byte) error {
		to := w.at(address)
		if !w.accepts(from, to) {
			return errTimeout
		}
		own := from.pilot.outgoing(address)
		own.Offer = &offer
		to.pilot.incoming(own)
		if !to.pilot.inherit(own, func() ([]byte, error) { return backup, nil }) {
			return errors.New("declined")
		}
		reply := to.pilot.outgoing("")
		from.pilot.with(func(s *State) { s.ReceiveReply(address, own.Uptime, reply) })
		return nil
	})
}

// stateOn returns the cluster whose state a replica's directory has, or nil.
func (w *world) stateOn(r *replica) *simCluster {
	if r.disk.cluster != nil {
		return r.disk.cluster
	}
	return w.keptOn(r)
}

// keptOn is stateOn for what is under retired, which stays when the replica forms a cluster.
func (w *world) keptOn(r *replica) *simCluster {
	kept := r.disk.retired
	for _, c := range w.clusters {
		if c.id == kept.Cluster && kept.LastIndex > 0 && (kept.Lost || kept.Backup) {
			return c
		}
	}
	return nil
}

// handOverTime is ample for a replica to find another, and to hand it a backup.
const handOverTime = 5 * second

// checkLastCopy checks A7 when a replica exits.
func (w *world) checkLastCopy(r *replica) {
	c := w.stateOn(r)
	if c == nil || c.hasEnded() || r.estate().LastIndex == 0 || w.now-w.faultAt < 2*handOverTime || r.hasLeader() {
		return
	}
	for _, other := range w.replicas {
		if other != r && (w.stateOn(other) == c || other.Cluster().Known() && other.Cluster() != c.id) {
			return // it is not the last copy, or another cluster has taken over
		}
	}
	alone := r.now - r.leaderAt
	warned := alone > deadAfter*second+handOverTime || r.leftAt > 0 && min(alone, w.now-r.leftAt) > handOverTime
	for _, other := range w.replicas {
		l := r.discovery.listings[other.address]
		known := other != r && l != nil && r.now-l.since > handOverTime && w.wasTold(r, other.address, second)
		able := known && other.leftAt == 0 && other.now > handOverTime && other.disk.cluster == nil
		if able && (warned || r.leftAt > 0 && r.Released()) {
			w.failf("the last copy of %v is lost with %s, although %s could have taken it", c, r.disk.ID, other.disk.ID)
		}
	}
}

// requireInherited recovers from a cluster's quorum loss, and requires its state to survive.
func (w *world) requireInherited(c *simCluster) {
	if w.config.RecoverAfter == 0 && len(w.problems) == 0 {
		w.run((deadAfter + viewFor) * second)
		c.lost = true // on the operator's word
		if err := w.pick().pilot.DeclareLost(leaseTTL); err != nil {
			w.failf("the state of %v is lost, because no replica can declare it lost: %v", c, err)
		}
	}
	w.settle()
	if next := w.clusters[len(w.clusters)-1]; next.inherited != c.id {
		w.failf("the state of %v is lost: %v has not inherited it", c, next)
	}
}

// withoutQuorum starts a fleet, and crashes all of its voters but one. The recovery waits, because
// a program without lockd is listed.
func (w *world) withoutQuorum() *simCluster {
	w.config.RecoverAfter, w.dns.capped = time.Duration(w.rng.IntN(2))*4*leaseTTL, false
	w.config.Voters = 3
	c := w.startFleet(3 + w.rng.IntN(4))
	w.dns.foreign = true
	for i, r := range w.runningVoters(c) {
		if i > 0 {
			w.crash(r)
		}
	}
	return c
}

// deployedWithoutQuorum replaces every replica, once or twice, while the cluster has no leader.
func (w *world) deployedWithoutQuorum() {
	c := w.withoutQuorum()
	for range 1 + w.rng.IntN(2) {
		for _, old := range w.replicas {
			w.start()
			w.run(time.Duration(w.dns.lagMax)*tick + time.Duration(w.rng.IntN(8))*tick)
			w.terminate(old, []time.Duration{leaveTimeout, 4 * second}[w.rng.IntN(2)])
			for slices.Contains(w.replicas, old) && len(w.problems) == 0 {
				w.run(tick)
			}
		}
	}
	w.dns.foreign = false
	w.requireInherited(c)
}

// evictedSurvivors gives the survivors of quorum loss too little time to become adrift.
func (w *world) evictedSurvivors() {
	c := w.withoutQuorum()
	old := w.replicas
	w.start()
	w.run(time.Duration(w.dns.lagMax)*tick + second)
	for _, r := range old {
		w.terminate(r, 3*second)
	}
	w.dns.foreign = false
	w.requireInherited(c)
}

// deletedWhileDown replaces the survivors of quorum loss without a signal. Their replacements then
// leave together.
func (w *world) deletedWhileDown() {
	c := w.withoutQuorum()
	old := w.replicas
	w.start()
	w.start()
	w.run(deadAfter*second + 2*handOverTime)
	for _, r := range old {
		w.crash(r)
	}
	w.run(handOverTime)
	heirs := w.replicas
	w.start()
	w.run(time.Duration(w.dns.lagMax)*tick + second)
	for _, r := range heirs {
		w.terminate(r, leaveTimeout)
	}
	w.dns.foreign = false
	w.requireInherited(c)
}

// crashedFounder recovers, and crashes the successor's founder before any other replica has caught
// up with it. The second successor must inherit from the first cluster.
func (w *world) crashedFounder() {
	c := w.withoutQuorum()
	w.config.RecoverAfter = 4 * leaseTTL
	w.start()
	w.start()
	for _, r := range w.replicas {
		w.boot(r)
	}
	w.dns.foreign = false
	for end := w.now + 120*second; w.now < end && len(w.clusters) == 1 && len(w.problems) == 0; {
		w.run(tick)
	}
	w.run(time.Duration(1+w.rng.IntN(3)) * tick)
	first := w.clusters[len(w.clusters)-1]
	if first.leader == nil || w.voters(first) > 1 {
		return
	}
	w.crash(first.leader)
	w.settle()
	if last := w.clusters[len(w.clusters)-1]; last.inherited != c.id && last.inherited != first.id {
		w.failf("the state of %v is lost with its successor's founder", c)
	}
}

// briefLeader lets the voters of a release that crashes elect a leader once more, before all of
// them are deleted. The spare never gets a log.
func (w *world) briefLeader() {
	w.config.Voters, w.config.Standbys, w.dns.capped = 3, 0, false
	c := w.startFleet(4)
	voters := w.runningVoters(c)
	for i, r := range voters {
		if i > 0 {
			w.pause(r, 20*second)
		}
	}
	w.run(25 * second)
	for _, r := range voters {
		w.crash(r)
	}
	w.requireInherited(c)
}

// movedDirectories restarts some or all replicas at other addresses, as after a host's reboot.
func (w *world) movedDirectories() {
	w.dns.capped = false
	c := w.startFleet(1 + w.rng.IntN(5))
	moving := w.replicas[:1+w.rng.IntN(len(w.replicas))]
	for _, r := range moving {
		w.crash(r)
	}
	w.run(time.Duration(w.rng.IntN(12)) * tick)
	for _, r := range moving {
		w.startOn(r)
	}
	for range w.rng.IntN(3) {
		w.start()
	}
	w.dns.foreign = w.rng.IntN(3) == 0
	w.run(20 * second)
	w.dns.foreign = false
	w.settle()
	if len(w.clusters) != 1 || c.grantedAt != w.now {
		w.failf("the cluster has not resumed: %s", w.describe(c))
	}
}

// copiedDirectory starts replicas from the disk image of a running one.
func (w *world) copiedDirectory() {
	w.dns.capped = false
	c := w.startFleet(1 + w.rng.IntN(5))
	original := w.pick()
	for range 1 + w.rng.IntN(3) {
		w.startOn(original)
		w.run(time.Duration(w.rng.IntN(3)) * tick)
	}
	if w.rng.IntN(2) == 0 { // the original is the only leader that there could be
		w.requireKept(c, 20*second)
		return
	}
	for _, r := range w.runningVoters(c) {
		if r != original {
			w.pause(r, 30*second)
		}
	}
	w.run(settleFor*second + handOverTime)
	if slices.ContainsFunc(w.replicas, (*replica).isUnconfirmed) {
		w.failf("a copy is still waiting")
	}
	w.settle()
}

// crashThenStop stops a fleet on hosts that stay, after a voter has crashed, and starts it again.
func (w *world) crashThenStop() {
	w.config.Voters, w.dns.capped = 3, false
	w.startFleet(3)
	all := w.replicas
	w.crash(all[0])
	w.run(10 * second)
	for _, r := range all[1:] {
		w.terminate(r, leaveTimeout)
		w.run(leaveTimeout)
		r.disk = disk{Ref: w.newRef(), endings: r.pilot.Record()}
		r.members, r.changes, r.leftAt, r.wasReady = nil, 0, 0, false
	}
	w.freed = nil
	for _, r := range all {
		w.boot(r)
		w.replicas = append(w.replicas, r)
		w.run(second)
	}
	w.run(30 * second)
	if why := w.disorder(); why != "" {
		w.failf("the fleet waits for a cluster that has ended: %s", why)
	}
}
