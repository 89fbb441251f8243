package autopilot

import (
	"maps"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// The checks use what is true in the world, not what the replicas have concluded.

// check runs after every tick.
func (w *world) check() {
	for _, r := range w.replicas {
		for _, other := range w.replicas {
			if r.side != other.side || w.isDeaf(r) || w.isDeaf(other) {
				r.apartAt[other] = w.now
			}
		}
	}
	for _, c := range w.clusters {
		if c.hasEnded() {
			continue
		}
		w.noteExposure(c)
		for _, r := range w.replicas {
			if r.Cluster() == c.id {
				c.knownTo[r] = true
			} else if !w.canReach(c, r) {
				r.unreachableAt[c] = w.now
			}
			if e, ended := r.endingOf(c.id); ended && !e.Lost {
				w.failf("%v is said to have ended", c)
			}
		}
		w.checkLoss(c)
	}
}

func (w *world) noteExposure(c *simCluster) {
	staying, overdue := 0, false
	for _, r := range w.quorum(c, anySide) {
		if r.leftAt == 0 {
			staying++
		}
		overdue = overdue || r.leftAt > 0 && w.now-r.leftAt >= second-tick
	}
	if overdue && 2*staying <= w.voters(c) {
		w.exposedAt = w.now
	}
}

// canReach reports whether a cluster's leader can discover and call a replica; or, on a side
// without a leader, one of its members.
func (w *world) canReach(c *simCluster, to *replica) bool {
	for _, m := range c.members {
		from := w.member(c, m)
		if from == nil || w.isPaused(from) || !w.accepts(from, to) ||
			c.leader != nil && c.leader.side == to.side && from != c.leader {
			continue
		}
		listed, _ := w.lookup(from)
		if slices.Contains(listed, to.address) && (!w.dns.capped || w.wasTold(from, to.address, second)) {
			return true
		}
	}
	return false
}

// checkForming checks A1 when a replica forms a cluster.
func (w *world) checkForming(r *replica) {
	view := slices.DeleteFunc(slices.Sorted(maps.Keys(r.told)), func(address string) bool {
		return !w.wasTold(r, address, viewFor*second)
	})
	for _, c := range w.clusters {
		if c.hasEnded() || c.lost || w.quorum(c, anySide) == nil {
			continue
		}
		if r.met == c.id {
			w.failf("%s forms a cluster next to %v, whose leader it has met", r.disk.ID, c)
		}
		if !slices.Contains(view, r.address) {
			w.failf("%s forms a cluster next to %v, although discovery has not listed it", r.disk.ID, c)
		}
		if len(view) < r.MinReplicas {
			w.failf("%s forms a cluster next to %v with %d replicas", r.disk.ID, c, len(view))
		}
		for _, address := range view {
			listed := w.at(address)
			if listed == nil || r.isDismissed(address) {
				continue
			}
			at, once := listed.unreachableAt[c]
			cutOff := once && w.now-at <= settleFor*second || !w.canReach(c, listed)
			discovered := listed.disk.cluster == c && c.has(listed.disk.Ref) && w.now-c.joinedAt[listed.disk.Ref] > second
			if discovered || !cutOff {
				w.failf("%s forms a cluster next to %v: discovered it %v, cut off %v, at %s",
					r.disk.ID, c, discovered, cutOff, listed.disk.ID)
			}
		}
	}
}

// checkStep checks A2 and A3.
func (w *world) checkStep(c *simCluster, step planner.Step) {
	if c.leader != nil && w.quorum(c, c.leader.side) == nil {
		w.failf("%v has no quorum after: %v", c, step)
	}
	voters := w.voters(c)
	if voters < c.votersMax && !w.anyLeft && !c.lost && len(w.clusters) == 1 { // a survivor gives up its vote
		w.failf("%v has fewer voters, although no replica has left: %v", c, step)
	}
	c.votersMax = max(c.votersMax, min(3, voters-1+voters%2))
}

// checkGrant checks A4, and the first grant of a cluster.
func (w *world) checkGrant(c *simCluster) {
	if len(c.knownTo) < w.config.MinReplicas && !w.anyLeft {
		w.failf("%v grants a lock, but only %d replicas know of it", c, len(c.knownTo))
	}
	l := c.leader
	for _, other := range w.clusters {
		if other != c && l.pausedAt < other.formedAt && other.formedAt < l.wakesAt && w.voters(c) == 1 &&
			l.wakesAt-l.pausedAt > freshFor*second && w.now < l.wakesAt+settleFor*second {
			w.failf("%v grants a lock right after a pause in which %v has formed", c, other)
		}
	}
	for _, loser := range w.clusters {
		if loser.yieldedTo != c.id || w.faultAt >= loser.endedAt-tick || loser.unannounced && !l.hasEnded(loser.id) {
			continue
		}
		if w.now < loser.grantedAt+leaseTTL || c.token < loser.token {
			w.failf("%v grants token %d, but %v granted %d at %v", c, c.token, loser, loser.token, loser.grantedAt)
		}
	}
}

// checkRenewal checks A9, for a successor that has yielded, or that nothing has hidden.
func (w *world) checkRenewal(c *simCluster) {
	for _, next := range w.clusters {
		l := next.leader
		visible := l != nil && w.cutAt < next.formedAt && l.wakesAt < next.formedAt && w.canReach(c, l)
		if next.inherited == c.id && next.grantedAt > c.heldSince && (visible || next.yieldedTo == c.id) {
			w.failf("%v revives a grant from %v, although %v has granted at %v", c, c.heldSince, next, next.grantedAt)
		}
	}
}

// checkEnd checks A6 when the last voter ends a cluster.
func (w *world) checkEnd(c *simCluster, last *replica) {
	for _, winner := range w.clusters {
		if winner.id == c.yieldedTo && winner.yieldedTo == c.id {
			w.failf("%v and %v have each ended in favor of the other", c, winner)
		}
	}
	for _, r := range w.replicas {
		reports := r.side == last.side && r.Cluster() == c.id && r.Attached() != nil && w.now > r.wakesAt
		heard := r.now-r.attachedAt >= roundTripMax // until then, its first reply can be in flight
		running := reports && heard && r.now > freshFor*second && r.within(r.rosterAt, 1)
		stalled := w.isPaused(r) && r.Cluster() == c.id && r.heardAt > last.leftAt-deadAfter*second && w.cutAt < 0
		if !c.yieldedTo.Known() && r.leftAt == 0 && (running || stalled) {
			w.failf("%v ends, although %s could continue it", c, r.disk.ID)
		}
	}
}

// checkFloor checks that the floor by a leader's clocks is not ahead, nor behind if it knows three.
func (w *world) checkFloor(c *simCluster) {
	clocks := append(slices.Collect(maps.Values(c.leader.pilot.Clocks())), w.clockOf(c.leader))
	floor := fsm.FloorOf(clocks, w.voters(c))
	at := func(d time.Duration) api.Token { return fsm.FloorAt(api.WallTime(epoch.Add(w.now + d).UnixNano())) }
	if floor > at(second) || floor < at(-second) && len(clocks) >= 3 {
		w.failf("the floor of %v follows a wrong clock, of %d", c, len(clocks))
	}
}

// checkReady checks a replica when it becomes ready.
func (w *world) checkReady(r *replica) {
	if r.Attached() != nil && r.term == nil && w.now < r.opensAt {
		w.failf("%s is ready, although its leader cannot reach it", r.disk.ID)
	}
}

// awaitingOperator returns a cluster that a replica knows of, and that has lost quorum or whose end
// it could not hear; or nil.
func (w *world) awaitingOperator() *simCluster {
	for _, c := range w.clusters {
		known := slices.ContainsFunc(w.replicas, func(r *replica) bool { return r.Cluster() == c.id })
		if known && (c.unheard || !c.hasEnded() && w.quorum(c, anySide) == nil) {
			return c
		}
	}
	return nil
}

// disorder says why the fleet is not in its final shape, or returns "".
func (w *world) disorder() string {
	if len(w.replicas) == 0 {
		return ""
	}
	c := w.cluster(w.replicas[0].Cluster())
	if c == nil || c.leader == nil || c.grantedAt != w.now {
		return "no cluster grants locks: " + w.replicas[0].Waiting()
	}
	available, voting := make(map[string]int), make(map[string]int)
	for _, r := range w.replicas {
		available[r.zone]++
		if r.Cluster() != c.id || r.Attached() == nil || r.leftAt > 0 || !r.wasReady {
			return r.disk.ID + " is not attached: " + r.Waiting()
		}
	}
	voters, dead := 0, 0
	for _, m := range c.members {
		r := w.member(c, m)
		switch {
		case m.Voter && r != nil:
			voters++
			voting[r.zone]++
		case m.Voter:
			dead++
		case r == nil:
			return "a dead standby is still a member"
		}
	}
	return w.wrongShape(voters, dead, len(c.members), available, voting)
}

func (w *world) wrongShape(voters, dead, members int, available, voting map[string]int) string {
	possible := min(len(w.replicas), w.config.Voters)
	switch {
	case (voters+dead)%2 == 0 || voters+dead > w.config.Voters:
		return "an even number of voters, or too many"
	case dead > 0 && voters < len(w.replicas):
		return "a dead voter has not been replaced"
	case dead > 0:
		return ""
	case voters < possible-1 || voters < possible && possible%2 == 1:
		return "too few voters"
	case members != min(len(w.replicas), voters+w.config.Standbys):
		return "too many or too few standbys"
	}
	for zone, n := range available {
		for _, crowd := range voting {
			if voting[zone] < n && crowd > voting[zone]+1 {
				return "the voters are not spread over the zones"
			}
		}
	}
	return ""
}
