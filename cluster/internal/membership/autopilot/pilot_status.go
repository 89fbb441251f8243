package autopilot

import (
	"cmp"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A Status is what a replica knows of its fleet.
type Status struct {
	Cluster member.ClusterID
	// Roster is the last one that the replica has received, or nil. Leader is the address of its
	// sender while it is fresh.
	Roster *Roster
	Leader string
	// Listed has the addresses in discovery's recent answers. The caller must not modify it.
	Listed []string
	// Connected means that the replica has had a leader more recently than an election takes.
	Connected bool
	Waiting   string // why it has no leader, or ""
	Suspended string // why it would not serve as the leader, or ""
	Unready   string // why it should hold up a deployment, or ""
	// Problems are this replica's, and those that its leader sees.
	Problems []string
	// Rival is another cluster whose leader is in contact with this replica, or nil.
	Rival *member.Rival
	// Changed is closed when Leader changes.
	Changed <-chan struct{}
}

// Status returns what this replica knows now.
func (p *Pilot) Status() (status Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.state
	status = Status{
		Cluster: s.cluster, Roster: s.roster, Leader: p.leader, Waiting: s.Waiting(),
		Connected: s.roster != nil && s.within(s.leaderAt, settleFor), Suspended: p.suspension.Load().Reason,
		Changed: p.changed, Listed: s.discovery.view, Unready: s.Unready(), Problems: s.OwnProblems(),
		Rival: s.reportedRival(),
	}
	if roster := s.Attached(); roster != nil {
		status.Problems = append(status.Problems, roster.Problems...)
	}
	if s.term != nil {
		status.Roster = s.term.roster
	}
	return status
}

// LeaderSuspended says why another replica that leads grants nothing, or returns "".
func (p *Pilot) LeaderSuspended() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch roster := p.state.Attached(); {
	case roster == nil || p.state.term != nil:
		return ""
	case p.state.facts.LastIndex == 0: // only the log would say that a restore is due
		return cmp.Or(roster.Restoring, roster.Suspended)
	default:
		return roster.Suspended
	}
}

// QuietFor returns how much longer an earlier cluster's leases can be valid.
func (p *Pilot) QuietFor() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state.Awaiting().Quiet
}

// Accept is State.Accept.
func (p *Pilot) Accept(c Claim) {
	isNew := false
	p.with(func(s *State) { isNew = s.Accept(c) })
	if isNew {
		p.options.Warn("an operator is recovering the fleet", "dead", c.Dead, "lost_cluster", c.Lost.String())
	}
	p.Wake()
}
