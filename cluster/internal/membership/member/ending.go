package member

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// An Ending says that a cluster will never grant a lock again, and what a cluster that takes over
// its clients must respect.
type Ending struct {
	Cluster ClusterID `json:"cluster_id"`
	// Token is at least the last token that the cluster is known to have issued. A successor raises
	// its floor to it.
	Token api.Token `json:"token,omitempty"`
	// Quiet is how much longer its clients can consider their leases valid.
	Quiet time.Duration `json:"quiet_ns,omitempty"`
	// Lost means that it ended by quorum loss, and that its successor inherits its stored values.
	Lost bool `json:"lost,omitempty"`
}

// A Retirement says why a node has given up its data directory's contents.
type Retirement struct {
	// Ending names the cluster that the node has left. Unless Ended is set, that cluster might
	// still exist, and the rest of the Ending is zero.
	Ending
	Ended bool `json:"ended,omitempty"`
	// Orphaned means that the node might have the only copy of the cluster's stored values and
	// jobs, and has not been told to give them up. Its log is then set aside instead of deleted.
	Orphaned bool `json:"orphaned,omitempty"`
	// LastIndex is the last entry of the node's log.
	LastIndex api.Index `json:"last_index,omitempty"`
	// Backup means that LastIndex instead describes a backup, which another node has handed over.
	Backup bool `json:"backup,omitempty"`
}

// After returns what a node keeps when it retires with r, having kept before. That is before if it
// still has more to offer than the log: a node can be admitted just before a cluster loses quorum.
func (r Retirement) After(before Retirement) Retirement {
	switch {
	case before.LastIndex == 0 || r.Ended && !r.Lost:
	case before.Cluster != r.Cluster && (before.Lost || before.Backup): // it has never caught up
		return before
	case before.Backup && before.LastIndex > r.LastIndex:
		r.Backup, r.LastIndex = true, before.LastIndex
	}
	return r
}
