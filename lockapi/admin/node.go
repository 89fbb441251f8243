package admin

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A Node is an embedded node, as the operator of its program sees it: see cluster.Node.Admin
// and fleet.Replica.Admin.
type Node interface {
	Operator

	// Status returns this node's view of its cluster. It sends nothing, and never fails.
	Status(context.Context) (Status, error)
	// Metrics returns the current metrics. It may block while an entry is being applied.
	Metrics() Metrics
	// Recover is what `lockd fleet recover` sends to every running replica of a fleet, about once a
	// second, until one has a leader. It does not block, and a replica with a leader ignores it.
	// Only a dry run's plan includes the node's log. The error is ErrInvalid, or ErrUnsupported
	// outside a fleet.
	Recover(Recovery) (RecoveryPlan, error)
}

// A Recovery is an operator's word about a fleet that has no leader. If the hosts that it names are
// only partitioned, they can keep granting the same locks.
type Recovery struct {
	// Dead has addresses, separated by commas. No replica waits for them while they are silent.
	Dead string `json:"dead,omitempty"`
	// Lost is the ID of a cluster that has lost its quorum for good, or "". Tell only one replica.
	Lost string `json:"lost,omitempty"`
	// The next three are as in Restore.
	MinToken       api.Token `json:"min_token,string,omitempty"`
	ClientsStopped bool      `json:"clients_stopped,omitempty"`
	LongestTTLMS   int64     `json:"longest_ttl_ms,omitempty"`
	DryRun         bool      `json:"dry_run,omitempty"`
}

// A RecoveryPlan describes the cluster that a replica would form.
type RecoveryPlan struct {
	GraceMS     int64 `json:"grace_ms"` // nothing is granted for this long
	Values      int   `json:"values"`
	Jobs        int   `json:"jobs"`
	Keys        int   `json:"keys"`  // etcd keys without a lease
	Holds       int   `json:"holds"` // without a session
	MinReplicas int   `json:"min_replicas"`
	// LogEnds is about when the replica's log got its last entry, or zero if that is unknown.
	LogEnds time.Time `json:"log_ends,omitzero"`
}
