package autopilot

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm/api"
)

// A simCluster is a model of Raft: it has a leader whenever a quorum of its voters has been on one
// side for an election's time, and commits changes immediately. Its leader grants a lock at every
// tick, unless it is suspended.
type simCluster struct {
	id       member.ClusterID
	members  []Replica
	changes  uint64 // of members; stands for the term of the last log entry
	joinedAt map[member.Ref]time.Duration
	knownTo  map[*replica]bool
	leader   *replica
	electAt  time.Duration
	token    api.Token
	formedAt time.Duration
	// predecessors is part of the replicated state.
	predecessors []string
	votersMax    int // the highest odd number of voters so far, up to three

	// Each cluster has one session, which holds a lock from the first tick at which it can.
	sessionLeft time.Duration // of its TTL, in machine time
	heldSince   time.Duration // forever if it has no grant, or has been told of its loss
	windsDown   bool

	grantedAt, endedAt time.Duration
	weakAt             time.Duration // when it last had no quorum among MinReplicas
	yieldedTo          member.ClusterID
	inherited          member.ClusterID // whose state it has restored
	unheard            bool             // it ended during a fault, so some replicas might not know
	unannounced        bool             // its last voter crashed while it recorded the end
	lost               bool             // a replica has ended it on an operator's word
}

func (c *simCluster) String() string { return fmt.Sprintf("cluster %x", c.id[2:5]) }

func (c *simCluster) has(who member.Ref) bool {
	return slices.ContainsFunc(c.members, func(m Replica) bool { return m.Ref == who })
}

func (c *simCluster) hasEnded() bool { return c.endedAt != forever }

// cluster returns the cluster with an ID, or nil.
func (w *world) cluster(id member.ClusterID) *simCluster {
	for _, c := range w.clusters {
		if c.id == id {
			return c
		}
	}
	return nil
}

// end records that a cluster's last voter has ended it.
func (w *world) end(c *simCluster, last *replica) {
	w.trace("%s ends %v", last.disk.ID, c)
	if rival := last.yieldsTo(); rival != nil {
		c.yieldedTo = rival.Cluster
	}
	w.checkEnd(c, last)
	c.endedAt, c.leader = w.now, nil
	c.unheard = w.now-w.faultAt <= 2*second
}

func (w *world) depose(c *simCluster) {
	c.leader.tail = api.Index(w.rng.IntN(20))
	c.leader, c.electAt = nil, w.now+time.Duration(2+w.rng.IntN(7))*tick
}

func (w *world) elect(c *simCluster, r *replica) {
	c.leader = r
	if r != nil {
		w.trace("%s leads %v", r.disk.ID, c)
		r.pilot.committed, c.windsDown = false, false
	}
}

// member returns the running replica that has a member's disk, or nil.
func (w *world) member(c *simCluster, m Replica) *replica {
	if r := w.at(m.Address); r != nil && r.disk.Ref == m.Ref && r.disk.cluster == c && r.disk.Retired == nil {
		return r
	}
	return nil
}

// anySide selects the voters of all sides.
const anySide = -1

// quorum returns the voters that run on a side, if they are a quorum.
func (w *world) quorum(c *simCluster, side int) (present []*replica) {
	voters := 0
	for _, m := range c.members {
		if !m.Voter {
			continue
		}
		voters++
		if r := w.member(c, m); r != nil && (side == anySide || r.side == side && !w.isPaused(r)) && !r.full {
			present = append(present, r)
		}
	}
	if 2*len(present) <= voters {
		return nil
	}
	return present
}

// replicate elects or deposes a leader, and lets it grant a lock.
func (w *world) replicate(c *simCluster) {
	if c.hasEnded() {
		return
	}
	if l := c.leader; l != nil && w.isPaused(l) && w.voters(c) == 1 {
		return // no other voter deposes it
	}
	if l := c.leader; l != nil && !slices.Contains(w.quorum(c, l.side), l) {
		w.depose(c)
	}
	for side := 0; side < 2 && c.leader == nil && w.now >= c.electAt; side++ {
		if voters := w.quorum(c, side); voters != nil {
			w.elect(c, voters[w.rng.IntN(len(voters))])
		}
	}
	if c.leader == nil {
		return
	}
	for _, m := range c.members {
		if r := w.member(c, m); w.accepts(c.leader, r) && !r.full {
			r.members, r.changes, r.tail = c.members, c.changes, 0
		}
	}
	if c.windsDown {
		c.sessionLeft -= tick
	} else if len(c.leader.facts.Members) > 0 && !c.leader.pilot.Suspended() { // a node first reads its log
		w.checkGrant(c)
		w.checkRenewal(c)
		c.sessionLeft, c.heldSince = leaseTTL, min(c.heldSince, w.now)
		c.grantedAt = w.now
		c.token += api.Token(1+w.rng.IntN(2)) * api.Token(tick) // sometimes faster than the floor
	}
}

func (w *world) facts(r *replica) Facts {
	c := r.disk.cluster
	if c == nil {
		return Facts{Full: r.full}
	}
	f := Facts{Cluster: c.id, Members: r.members, LastTerm: r.changes, LastToken: c.token, Full: r.full}
	f.LastIndex = api.Index(1+r.changes) + r.tail
	if c.leader == nil || !w.accepts(c.leader, r) || !c.has(r.disk.Ref) || r.isUnconfirmed() {
		return f
	}
	f.Leader, f.Leads = c.leader.address, c.leader == r
	f.CaughtUp = r.changes == c.changes
	if !f.Leads {
		return f
	}
	f.Members, f.Predecessors, f.WindsDown = slices.Clone(c.members), c.predecessors, c.windsDown
	for i := range f.Members {
		m := &f.Members[i]
		running := w.member(c, *m)
		m.Leader = running == r
		m.Alive = w.accepts(r, running)
		m.CaughtUp = m.Alive && !running.full && w.now-c.joinedAt[m.Ref] >= 2*tick
	}
	return f
}

func (w *world) voters(c *simCluster) int { return countVoters(c.members) }

func (w *world) execute(c *simCluster, step planner.Step) {
	leader := c.leader
	w.trace("%v: %v", c, step)
	who := member.Ref{ID: step.ID, Instance: step.Instance}
	i := slices.IndexFunc(c.members, func(m Replica) bool { return m.Ref == who })
	c.members = slices.Clone(c.members)
	switch step.Action {
	case planner.Join:
		joiner := &w.at(step.Address).disk
		joiner.cluster, joiner.Cluster, joiner.Seen = c, c.id, datadir.Sighting{}
		c.members = append(c.members, Replica{Ref: who, Address: step.Address})
		c.joinedAt[who] = w.now
	case planner.Promote, planner.Demote:
		c.members[i].Voter = step.Action == planner.Promote
	case planner.Remove:
		c.members = slices.Delete(c.members, i, i+1)
	case planner.Transfer:
		w.elect(c, w.member(c, c.members[i]))
	default:
		w.failf("unexpected step %v", step)
	}
	c.changes++
	leader.members, leader.changes = c.members, c.changes
	w.checkStep(c, step)
}

func (w *world) form(r *replica) {
	c := &simCluster{
		members:  []Replica{{Ref: r.disk.Ref, Address: r.address, Voter: true}},
		token:    api.Token(w.now) + api.Token(w.rng.Int64N(int64(time.Minute))), // the floor, by a clock that is ahead
		joinedAt: make(map[member.Ref]time.Duration), knownTo: make(map[*replica]bool), grantedAt: never, endedAt: forever,
		formedAt: w.now, id: r.disk.Cluster, heldSince: forever,
	}
	if r.disk.AwaitBackup {
		c.inherited = r.disk.aside.cluster.id
		c.predecessors = []string{c.inherited.String()}
	}
	w.trace("%s forms %v", r.disk.ID, c)
	w.checkForming(r)
	w.checkRestore(r, c)
	for other, at := range r.apartAt {
		other.unreachableAt[c] = at
	}
	w.clusters = append(w.clusters, c)
	r.disk.cluster, r.members = c, c.members
}

// describe lists a cluster's voters.
func (w *world) describe(c *simCluster) (text string) {
	for _, m := range c.members {
		if m.Voter {
			text += fmt.Sprintf("%s (running: %v) ", m.ID, w.member(c, m) != nil)
		}
	}
	return text
}
