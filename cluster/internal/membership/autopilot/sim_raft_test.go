package autopilot

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// A simCluster is a model of Raft: it has a leader whenever a quorum of its voters has been on one
// side for an election's time, and commits changes immediately. Its leader grants a lock at every
// tick, unless it is suspended.
type simCluster struct {
	id        member.ClusterID
	members   []Replica
	changes   uint64 // of members; stands for the term of the last log entry
	joinedAt  map[member.Ref]time.Duration
	knownTo   map[*replica]bool
	leader    *replica
	electAt   time.Duration
	token     api.Token
	votersMax int // the highest odd number of voters so far, up to three

	grantedAt, endedAt time.Duration
	yieldedTo          member.ClusterID
	unheard            bool // it ended during a fault, so some replicas might not know
	lost               bool // it was declared lost
}

func (c *simCluster) String() string { return fmt.Sprintf("cluster %x%x", c.id[0], c.id[15]) }

func (c *simCluster) has(who member.Ref) bool {
	return slices.ContainsFunc(c.members, func(m Replica) bool { return m.Ref == who })
}

func (c *simCluster) hasEnded() bool { return c.endedAt != forever }

func (c *simCluster) end(w *world, rival *Report) {
	c.endedAt, c.leader = w.now, nil
	c.unheard = w.now-w.faultAt <= 2*second
	if rival != nil {
		c.yieldedTo = rival.Cluster
	}
}

// member returns the running replica that has a member's disk, or nil.
func (w *world) member(c *simCluster, m Replica) *replica {
	if r := w.at(m.Address); r != nil && r.disk.Ref == m.Ref && r.disk.cluster == c {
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
		if r := w.member(c, m); r != nil && (r.side == side || side == anySide) {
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
	if l := c.leader; l != nil && !slices.Contains(w.quorum(c, l.side), l) {
		c.leader, c.electAt = nil, w.now+time.Duration(2+w.rng.IntN(7))*tick
	}
	for side := 0; side < 2 && c.leader == nil && w.now >= c.electAt; side++ {
		if voters := w.quorum(c, side); voters != nil {
			c.leader = voters[w.rng.IntN(len(voters))]
			w.trace("%s leads %v", c.leader.disk.ID, c)
		}
	}
	if c.leader == nil {
		return
	}
	for _, m := range c.members {
		if r := w.member(c, m); r != nil && r.side == c.leader.side {
			r.members, r.changes = c.members, c.changes
		}
	}
	c.leader.Update(w.facts(c.leader))
	if suspension := c.leader.Suspension(); !suspension.Covers(c.leader.now) {
		w.checkGrant(c)
		c.grantedAt = w.now
		c.token += api.Token(1+w.rng.IntN(2)) * api.Token(tick) // sometimes faster than the floor
	}
}

func (w *world) facts(r *replica) Facts {
	c := r.disk.cluster
	if c == nil {
		return Facts{}
	}
	f := Facts{Cluster: c.id, Members: r.members, LastIndex: 1, LastTerm: r.changes, LastToken: c.token}
	if c.leader == nil || c.leader.side != r.side || !c.has(r.disk.Ref) {
		return f
	}
	f.Leader, f.Leads = c.leader.address, c.leader == r
	if !f.Leads {
		return f
	}
	f.Members = slices.Clone(c.members)
	for i := range f.Members {
		m := &f.Members[i]
		running := w.member(c, *m)
		m.Leader = running == r
		m.Alive = running != nil && running.side == r.side
		m.CaughtUp = m.Alive && w.now-c.joinedAt[m.Ref] >= 2*tick
	}
	return f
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
