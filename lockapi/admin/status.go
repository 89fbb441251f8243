package admin

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// Status is one node's view of its cluster.
type Status struct {
	ClusterID    string       `json:"cluster_id"`
	Node         string       `json:"node"`   // the responding node
	Leader       string       `json:"leader"` // a node ID; empty while there is no leader
	Term         api.Term     `json:"term"`
	AppliedIndex api.Index    `json:"applied_index"`
	Level        api.Level    `json:"level"`
	Nodes        []NodeStatus `json:"nodes"`

	// Discovered lists the empty nodes that have found the cluster, and wait for an operator to add
	// them. One that has a member's ID waits to replace that member.
	Discovered []DiscoveredNode `json:"discovered,omitempty"`
	// Predecessors lists the clusters that this one has replaced, from a backup or in a fleet,
	// newest first. Their clients can continue here.
	Predecessors []string `json:"predecessors,omitempty"`
	// AwaitsBackup reports that the cluster replaces a lost one, and grants nothing until its
	// backup is restored.
	AwaitsBackup bool `json:"awaits_backup,omitempty"`
	// GraceMS is how much longer the cluster grants nothing, because the clients of a cluster that
	// it has replaced might still consider their leases valid. It is rounded up, so 0 means no
	// wait.
	GraceMS int64 `json:"grace_ms,omitempty"`

	// Waiting describes the node's most urgent problem, or is empty. For example, the node is not a
	// member yet, there is no leader to record its new address, its disk is nearly full, or its
	// certificate expires soon.
	Waiting string `json:"waiting,omitempty"`
	// Obstacle says why nothing is granted through the node, or is empty. Its clients get that when
	// they connect, for their errors. It is set only in the node's own process.
	Obstacle string `json:"-"`

	Condition Condition `json:"condition,omitzero"`

	// Fleet is set if the nodes manage their own membership.
	Fleet *FleetStatus `json:"fleet,omitempty"`
}

// FleetStatus describes a cluster whose nodes manage their own membership.
type FleetStatus struct {
	// Spare reports that the responding node has no log. Its Nodes are what the leader last sent.
	Spare bool `json:"spare"`
	// Spares is the number of such nodes.
	Spares int `json:"spares"`
	// Unconfirmed reports that the responding node's data directory might be a copy. Its cluster
	// and its Nodes are then what that directory says, and might be of the past.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Tolerates is how many more voters can fail at once without quorum loss. It is 0 while there
	// is no leader.
	Tolerates int `json:"tolerates"`
	// Problems lists lasting faults of replicas and of discovery, even if locks are granted.
	Problems []string `json:"problems,omitempty"`

	// Listed has the addresses that the responding node's discovery lists. LastTerm and LastIndex
	// identify its last log entry; for a spare, in a log that it keeps of a lost cluster. All three
	// are set only while it follows no leader.
	Listed    []string  `json:"listed,omitempty"`
	LastTerm  api.Term  `json:"last_term,omitempty"`
	LastIndex api.Index `json:"last_index,omitempty"`
}

// Condition is a node's report on itself, and the input of transport/serving/diagnose. Disk,
// Certificate, Size and Files each describe a problem, and are empty if there is none.
type Condition struct {
	Build     string        `json:"build"`         // the lockd version
	Latest    api.Level     `json:"latest"`        // the highest feature level that the build supports
	Clock     time.Duration `json:"clock_ns"`      // a reading of the clock that times leases
	WriteTime time.Duration `json:"write_time_ns"` // recent log write latency, including fsync; 0 if unknown
	Stalled   bool          `json:"-"`             // its disk or its forwarding has stalled: use another node
	// HeartbeatTimeout is the node's setting, or 0 if unknown. Above one second, the limits on
	// exchanges between nodes grow in proportion, and so can the time for a diagnosis.
	HeartbeatTimeout time.Duration `json:"heartbeat_timeout_ns,omitempty"`
	// Descriptors is the process's open file limit, or 0 if there is none. DescriptorsWanted is the
	// limit needed to serve the maximum number of clients.
	Descriptors       int    `json:"descriptors"`
	DescriptorsWanted int    `json:"descriptors_wanted"`
	Policy            string `json:"policy,omitempty"` // hash of the active access policy, if any

	Disk        string `json:"disk,omitempty"`        // the data disk is full or nearly full
	Certificate string `json:"certificate,omitempty"` // the certificate expires soon, or has expired
	Size        string `json:"size,omitempty"`        // the state is near one of its limits
	Floor       string `json:"floor,omitempty"`       // tokens could repeat if all disks were lost
	Files       string `json:"files,omitempty"`       // a file is invalid, or would break the next start
	Snapshot    string `json:"snapshot,omitempty"`    // the latest snapshot was unrestorable, so the log grows
}

// NodeStatus is one member of the cluster.
type NodeStatus struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"`
	Alive   bool   `json:"alive"` // in contact with the leader within an election timeout
	// Zone and Leaving are set only if Status.Fleet is.
	Zone    string `json:"zone,omitempty"`
	Leaving bool   `json:"leaving,omitempty"`
}

// A DiscoveredNode is a running node that belongs to no cluster yet.
type DiscoveredNode struct {
	ID      string `json:"id"`
	Address string `json:"address"`
}

// NodeHealth is one member's response to a health poll by another.
type NodeHealth struct {
	ID        string    `json:"id"`
	Responded bool      `json:"-"` // if false, only ID is set
	Term      api.Term  `json:"term"`
	Applied   api.Index `json:"applied"`
	Behind    uint64    `json:"-"`                 // log entries that other nodes have applied and this one has not
	DiskFree  int64     `json:"disk_free"`         // bytes free on the data disk
	DiskSize  int64     `json:"disk_size"`         // bytes; 0 if unknown
	DiskLow   bool      `json:"disk_low"`          // full or nearly full, so the node avoids leadership
	Waiting   string    `json:"waiting,omitempty"` // as in Status
	Condition Condition `json:"condition"`
	// Join describes why the node could form a second cluster if it lost its disk, or is empty.
	Join string `json:"join,omitempty"`
	// Rival describes a second cluster that the node is in contact with, or is empty.
	Rival string `json:"rival,omitempty"`
	// SparesBehind names some of a fleet's spares that support a lower feature level than the node,
	// or do not respond. Only the leader sets it.
	SparesBehind string `json:"spares_behind,omitempty"`
	// Mirror describes why the node cannot mirror locks to its Redis server, or is empty.
	Mirror string `json:"mirror,omitempty"`
	// MirrorTroubles lists some of the names that the leader cannot publish although Redis
	// responds.
	MirrorTroubles []MirrorTrouble `json:"mirror_troubles,omitempty"`
	// Overload describes a flood of connections within the last minutes, or is empty.
	Overload string `json:"overload,omitempty"`
	// WallClock is the member's wall clock at the end of the poll, or 0 if that is unknown.
	WallClock api.WallTime `json:"-"`
	// Links has a voter's links to the other voters that respond to it, by ID.
	Links map[string]Link `json:"links,omitempty"`
	// LinkChecks has a voter's latest checks of its links to the other voters, by ID. A link that
	// is missing has not been checked yet.
	LinkChecks map[string]LinkCheck `json:"link_checks,omitempty"`
	// Voters has the IDs of the voters in the node's own log.
	Voters []string `json:"voters,omitempty"`
	// CommitWait is how long commands have waited at the node without any commit.
	CommitWait time.Duration `json:"commit_wait_ns,omitempty"`
	// Unready says why locks cannot be granted through the node, or is empty.
	Unready string `json:"unready,omitempty"`
	// Unreliable says why a failover should not depend on the node, even if it is ready.
	Unreliable     string `json:"unreliable,omitempty"`
	Leaving        bool   `json:"leaving,omitempty"`         // it is stopping, or handing over its vote
	ChangesMembers bool   `json:"changes_members,omitempty"` // it leads, and is changing the membership
	// Commits is for the dashboard, if the node has led within the last minutes: a step of machine
	// time, followed by the mean commit latency of each earlier step in microseconds, newest first.
	Commits []int64 `json:"commits,omitempty"`
	// ClientCertificates lists the certificates that the node's clients have used recently.
	ClientCertificates []ClientCertificate `json:"client_certificates,omitempty"`
	// Quotas lists the per-node quotas that are nearly used up, at most one for each resource.
	Quotas []QuotaUse `json:"quotas,omitempty"`
}

// A MirrorTrouble is a name that cannot be published.
type MirrorTrouble struct {
	Name    string `json:"name"`
	Problem string `json:"problem"`
}

// A QuotaUse is one identity's usage of a resource.
type QuotaUse struct {
	Identity string `json:"identity"`
	Resource string `json:"resource"` // a description, which names the unit
	Used     int    `json:"used"`
	Allowed  int    `json:"allowed"` // the current quota, which shrinks as other identities use more
}

// A ClientCertificate describes how one host has used one certificate.
type ClientCertificate struct {
	Name   string    `json:"name"`   // in the certificate; a long one is truncated
	Host   string    `json:"host"`   // the address from which it connects
	Issued time.Time `json:"issued"` // when the certificate became valid
	// Until is when the certificate expires, or a CA in its chain if CA is set. Due is when
	// warnings about that begin.
	Until time.Time `json:"until"`
	Due   time.Time `json:"due"`
	CA    bool      `json:"ca,omitempty"`

	First time.Time `json:"first"` // the first handshake
	Last  time.Time `json:"last"`  // the last handshake
	Used  time.Time `json:"used"`  // Last, or later if a connection stayed open
}

// A Link describes the network between two voters.
type Link struct {
	RoundTrip time.Duration `json:"round_trip_ns"`  // the shortest recent one
	Loss      float64       `json:"loss,omitempty"` // the share of round trips that were retransmitted, 0 to 1
}

// A LinkCheck is the result of opening a new connection to a voter, and exchanging a large message.
// The zero value means success.
type LinkCheck struct {
	Fault LinkFault `json:"fault,omitempty"`
	Error string    `json:"error,omitempty"`
}

// A LinkFault is the step at which a LinkCheck has failed.
type LinkFault string

const (
	// LinkConnect means that the voter did not respond, or refused the connection.
	LinkConnect LinkFault = "connect"
	// LinkTLS means that one side rejected the other's certificate.
	LinkTLS LinkFault = "tls"
	// LinkLarge means that the connection was accepted, but the large message did not return.
	LinkLarge LinkFault = "large"
)

// A StopVerdict says whether the cluster would keep granting without a member. It describes one
// moment, and reserves nothing.
type StopVerdict struct {
	Node    string   `json:"node"`
	OK      bool     `json:"ok"`
	Reasons []string `json:"reasons"` // why not; empty if and only if OK is set, and never null
}
