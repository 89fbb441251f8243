package member

import (
	"bytes"
	"cmp"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// An Ending says that a cluster will never grant a lock again, and what a cluster that takes over
// its clients must respect. A Lost one is only an operator's word, which that cluster can refute.
type Ending struct {
	Cluster ClusterID `json:"cluster_id"`
	// Token is at least the last token that the cluster is known to have issued. A successor raises
	// its floor to it.
	Token api.Token `json:"token,omitempty"`
	// Quiet is how much longer its clients can consider their leases valid.
	Quiet time.Duration `json:"quiet_ns,omitempty"`
	// Lost means that it ended by quorum loss, and that its successor inherits its stored values.
	Lost bool `json:"lost,omitempty"`
	// Clean means that Quiet covers every lease in the fleet: none is left, or an operator says so.
	Clean bool `json:"clean,omitempty"`
}

// A Retirement says why a node has given up its data directory's contents.
type Retirement struct {
	// Ending names the cluster that the node has left. Unless Ended is set, that cluster might
	// still exist.
	Ending
	Ended bool `json:"ended,omitempty"`
	// Orphaned means that the node might have the only copy of the cluster's stored values and
	// jobs, and has not been told to give them up. Its log is then set aside instead of deleted.
	Orphaned bool `json:"orphaned,omitempty"`
	// LastTerm and LastIndex identify the last entry of the node's log, until it gives that up.
	LastTerm  uint64    `json:"last_term,omitempty"`
	LastIndex api.Index `json:"last_index,omitempty"`
	Level     api.Level `json:"level,omitempty"` // of that log
}

// Kept returns the log that the node keeps for a lost cluster's successor, or zero.
func (r Retirement) Kept() Log {
	if !r.Lost || r.LastIndex == 0 {
		return Log{}
	}
	return Log{Cluster: r.Cluster, LastTerm: r.LastTerm, LastIndex: r.LastIndex, Level: r.Level}
}

// After returns what a node remembers when it retires with r, having retired before. If it still
// keeps the earlier log, it has never caught up with the successor, so that log is the better one.
func (r Retirement) After(before Retirement) Retirement {
	if !before.Kept().Exists() || r.Ended && !r.Lost {
		return r
	}
	if r.Lost && r.Cluster == before.Cluster { // it has had a leader in between
		before.Ending, before.Ended = r.Ending, true
	}
	return before
}

// A Log describes what a node has of a cluster's log. The zero value is no log.
type Log struct {
	Cluster   ClusterID `json:"cluster_id"`
	LastTerm  uint64    `json:"last_term"`
	LastIndex api.Index `json:"last_index"`
	Level     api.Level `json:"level"`
}

// Exists reports whether the log has an entry.
func (l Log) Exists() bool { return l.LastIndex > 0 }

// Compare orders logs from the worst to the best. A younger cluster has its predecessor's state.
// Within a cluster, the order is Raft's (section 5.4.1 of the paper): a deposed leader's log can be
// the longest, and yet lack committed entries.
func (l Log) Compare(other Log) int {
	order := bytes.Compare(l.Cluster[:], other.Cluster[:])
	//fault:longest-log-wins skip
	order = cmp.Or(order, cmp.Compare(l.LastTerm, other.LastTerm))
	return cmp.Or(order, cmp.Compare(l.LastIndex, other.LastIndex))
}
