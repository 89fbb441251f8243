package autopilot

import (
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// Facts are what a node knows from its own data directory and from Raft.
type Facts struct {
	Cluster member.ClusterID // of the data directory; zero until the node forms or is admitted
	Leader  string           // Raft's leader's address, or ""
	Leads   bool
	// Founding means that the node has formed the cluster, and is still setting it up.
	Founding bool
	// CaughtUp means that this process has applied a leader's log, or its restore of what is kept.
	CaughtUp bool
	// LongestLease is how long a client's lease can last. Only Plan needs it.
	LongestLease time.Duration
	// Members is the latest configuration. Ref, Address, Voter and Leader are always set; Alive,
	// CaughtUp and Starved only on the leader.
	Members   []Replica
	Level     api.Level
	LastIndex api.Index
	LastTerm  uint64 // of the entry at LastIndex
	LastToken api.Token
	Full      bool // the disk, so the node stores nothing
	InGrace   bool // the cluster has been restored, and has granted nothing yet
	WindsDown bool // see Node.WindDown
	// Restoring says why the cluster grants nothing before and just after a restore, or is "".
	Restoring string
	// Predecessors are the clusters that this one has replaced, or is to replace, by its log.
	Predecessors []string
}
