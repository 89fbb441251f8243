package autopilot

import (
	"errors"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// A ReplicaReport is what a replica says about itself. It is the only message between replicas.
type ReplicaReport struct {
	member.Ref
	Level   api.Level     `json:"level"` // the highest feature level that its build supports
	Address string        `json:"address"`
	Zone    string        `json:"zone,omitempty"`
	Uptime  time.Duration `json:"uptime_ns"`
	Clock   api.WallTime  `json:"clock"`
	Leaving Leaving       `json:"leaving,omitempty"`
	// LeavingFor is how long ago it began to leave.
	LeavingFor time.Duration `json:"leaving_for_ns,omitempty"`
	// Successors is set by a leader, and by a replica that is leaving. See leave.go.
	Successors []Successor `json:"successors,omitempty"`

	// Dialed is the address at which a call was made.
	Dialed string `json:"dialed,omitempty"`
	// Reached means that a leader has called the replica at its Address. See sound.go.
	Reached  bool `json:"reached,omitempty"`
	Full     bool `json:"full,omitempty"`     // its disk
	Stopping bool `json:"stopping,omitempty"` // it is about to exit, and might restart on its disk

	// Cluster is the cluster that the replica knows of, unless it also knows that it has ended.
	Cluster member.ClusterID `json:"cluster_id,omitzero"`
	// Member means that the replica is in its own copy of that cluster's configuration.
	Member bool `json:"member,omitempty"`
	// Unconfirmed means that it might run on a copy of that member's directory. See moved.go.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Leader is the address of the last leader that it knows of.
	Leader string `json:"leader,omitempty"`
	// Roster is set only by a leader that is in contact with a quorum.
	Roster *Roster `json:"roster,omitempty"`
	// Leaderless means that it has no leader now.
	Leaderless bool `json:"leaderless,omitempty"`
	// Unused means that its cluster is still waiting to grant its first lock. See successor.go.
	Unused bool `json:"unused,omitempty"`

	// Steady is how long its cluster has run without a break of steadyFor, as far as it has seen
	// or heard.
	Steady time.Duration `json:"steady_ns,omitempty"`
	// Last is the latest cluster that its data directory has known.
	Last member.ClusterID `json:"last,omitzero"`

	// Proposing asks the receiver for its promise. See form.go.
	Proposing bool       `json:"proposing,omitempty"`
	Promised  member.Ref `json:"promised_to,omitzero"`
	// AwaitBackup is its Config.AwaitBackup.
	AwaitBackup bool `json:"await_backup,omitempty"`
	// Kept is the log of a lost cluster that it keeps for a successor. See recover.go.
	Kept member.Log `json:"kept,omitzero"`

	// Endings lists the latest clusters that are known to have ended.
	Endings []member.Ending `json:"endings,omitempty"`
}

// Leaving says whether a replica is about to exit for good.
type Leaving uint8

const (
	staying Leaving = iota
	// LeavingSoon can wait until a newcomer is ready to take its vote.
	LeavingSoon
	// LeavingNow has used half of its time, and settles for the replicas that are ready.
	LeavingNow
)

// A Roster is the leader's view of its cluster. It is immutable once it has been published.
type Roster struct {
	// Members is a committed configuration.
	Members []Replica `json:"members"`
	Spares  int       `json:"spares"`
	Level   api.Level `json:"level"`
	// LongestLease lets replicas without a log wait long enough if the cluster is lost.
	LongestLease time.Duration `json:"longest_lease_ns"`
	// Quiet is how much longer the leases of an unknown predecessor can last: see form.go.
	Quiet time.Duration `json:"quiet_ns,omitempty"`
	// Waivable is reserved. Only version 0.2.0 sets it.
	Waivable time.Duration `json:"waivable_ns,omitempty"`
	// Predecessors are the clusters that must yield to this one: see rival.go.
	Predecessors []string `json:"predecessors,omitempty"`
	Restoring    string   `json:"restoring,omitempty"` // see Facts
	// Suspended says why the leader grants nothing, or is "".
	Suspended string   `json:"suspended,omitempty"`
	Problems  []string `json:"problems,omitempty"` // see problems.go
}

// A Replica is a member or a spare, as the leader sees it.
type Replica struct {
	member.Ref
	Address string  `json:"address"`
	Zone    string  `json:"zone,omitempty"`
	Voter   bool    `json:"voter,omitempty"`
	Leader  bool    `json:"leader,omitempty"`
	Alive   bool    `json:"alive,omitempty"` // in contact with the leader
	Leaving Leaving `json:"leaving,omitempty"`
	Unsound string  `json:"unsound,omitempty"` // why it should not vote, or ""
	// Silent is how long a member has been out of contact. See silence.go.
	Silent time.Duration `json:"silent_ns,omitempty"`
	// Starved is how long it has lacked entries without storing any, or 0 if only briefly.
	Starved time.Duration `json:"starved_ns,omitempty"`

	// These are only for the planner.
	Spare      bool          `json:"-"` // not in the configuration
	CaughtUp   bool          `json:"-"`
	Dead       bool          `json:"-"` // silent for so long that it will be replaced
	Eligible   bool          `json:"-"` // it has reported to this leader, and no attempt to add it has just failed
	Full       bool          `json:"-"` // it stores nothing, so it is no part of a quorum
	Overdue    bool          `json:"-"` // it is handing over its vote, and might be killed soon
	Stable     bool          `json:"-"` // it has run for longer than a process in a crash loop
	Rank       int           `json:"-"` // how many voters would make a clearly better leader
	Uptime     time.Duration `json:"-"`
	LeavingFor time.Duration `json:"-"`
}

// Limits of a ReplicaReport.
const (
	// ZoneSizeMax is the length of a Kubernetes label value.
	ZoneSizeMax = 63
	// endingsMax covers every cluster that a replica which is still running can have known.
	endingsMax = 8
	// quietMax is the longest session TTL, or etcd lease that a successor waits for.
	quietMax = time.Duration(api.TTLMax + keyspace.LeaseGrace)
)

var errReport = errors.New("malformed report")

// check validates a report from the network.
func (r *ReplicaReport) check() error {
	valid := validReplica(r.Ref, r.Address, r.Zone) && r.Leaving <= LeavingNow &&
		(r.Leader == "" || member.ValidAddress(r.Leader, member.Dialable) == nil) &&
		len(r.Endings) <= endingsMax
	for _, e := range r.Endings {
		valid = valid && e.Cluster.Known() && e.Token <= api.FloorLimit && e.Quiet >= 0 && e.Quiet <= quietMax
	}
	if r.Roster != nil {
		invalid := func(m Replica) bool { return !validReplica(m.Ref, m.Address, m.Zone) }
		valid = valid && r.Cluster.Known() && len(r.Roster.Members) <= member.Max && r.Roster.Quiet <= quietMax &&
			!slices.ContainsFunc(r.Roster.Members, invalid)
	}
	if !valid {
		return errReport
	}
	return nil
}

func validReplica(who member.Ref, address, zone string) bool {
	return member.ValidID(who.ID) == nil && member.ValidAddress(address, member.Dialable) == nil &&
		api.ValidText(zone, ZoneSizeMax)
}

func find(members []Replica, who member.Ref) (_ Replica, ok bool) {
	for _, m := range members {
		if m.Ref == who {
			return m, true
		}
	}
	return Replica{}, false
}
