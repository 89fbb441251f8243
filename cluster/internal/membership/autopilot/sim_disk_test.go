package autopilot

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/transport"
)

// This file models what becomes of directories. Every directory is a default one.

func (r *replica) isUnconfirmed() bool { return r.disk.cluster != nil && r.disk.Address != r.address }

// open is what a start does to a directory.
func (w *world) open(r *replica) {
	d := &r.disk
	if d.Retired != nil {
		w.trace("%s starts over", d.ID)
		kept := d.Previous.Kept().Cluster
		d.Record = d.StartedOver()
		if d.cluster != nil && d.Previous.Orphaned && d.Previous.Cluster == d.cluster.id && kept != d.cluster.id {
			d.aside = simLog{d.cluster, r.changes}
		}
		d.cluster, r.members, r.changes = nil, nil, 0
	}
	id := d.ID
	if d.cluster == nil && d.Address != "" && d.Address != r.address {
		id = w.newRef().ID
	}
	d.Record = d.ClaimedBy(id, r.address)
}

// leave is what a node does when a leaving replica is released, or runs out of time.
func (w *world) leave(r *replica, timeout error) {
	w.exit(r)
	for _, address := range r.Farewell() {
		w.send(r, address)
	}
	if r.pilot.finishLeaving(timeout) == nil {
		w.checkDeletion(r)
		last := r.disk.Last
		r.disk, r.members, r.changes = w.newDisk(), nil, 0
		r.disk.Endings, r.disk.Last = r.pilot.Endings(), last
	}
}

// startAgain starts a replica that has exited, at its address and on what it has left there.
func (w *world) startAgain(r *replica) {
	w.freed = nil
	r.leftAt, r.wasReady = 0, false
	w.boot(r)
	w.replicas = append(w.replicas, r)
}

// dial is a call that only looks for a twin.
func (w *world) dial(from *replica, address string) error {
	if to := w.at(address); w.accepts(from, to) && to.Self == from.Self {
		return transport.ErrCopy
	}
	return errTimeout
}

// startOn starts a replica on another's directory, or a copy of it, usually at a new address.
func (w *world) startOn(other *replica) *replica {
	r := w.start()
	w.trace("it has the directory of %s", other.disk.ID)
	r.disk, r.members, r.changes = other.disk, other.members, other.changes
	w.boot(r)
	return r
}

// move commits a member's new address.
func (w *world) move(r *replica) {
	w.trace("%s resumes at %s", r.disk.ID, r.address)
	for _, other := range w.replicas {
		if other != r && other.disk.Ref == r.disk.Ref && !other.isUnconfirmed() && w.accepts(r, other) {
			w.failf("%s has two votes, at %s and %s", r.disk.ID, r.address, other.address)
		}
	}
	c := r.disk.cluster
	c.members = slices.Clone(c.members)
	for i := range c.members {
		if c.members[i].Ref == r.disk.Ref {
			c.members[i].Address = r.address
		}
	}
}

func (n simNode) SetAside(why error) {
	n.w.trace("%s sets its directory aside: %v", n.r.disk.ID, why)
	n.r.disk, n.r.members, n.r.changes = n.w.newDisk(), nil, 0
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
	if w.dns.foreign { // the operator finds a quorum, and so names no cluster
		w.recoverAt(w.pick())
		w.operator.lost = nil
	}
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
	w.run((settleFor + 5) * second)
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
	}
	for _, r := range all {
		w.startAgain(r)
		w.run(second)
	}
	w.run(30 * second)
	if why := w.disorder(); why != "" {
		w.failf("the fleet waits for a cluster that has ended: %s", why)
	}
}
