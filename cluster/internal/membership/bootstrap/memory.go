package bootstrap

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A cluster that has gone silent might only be paused or partitioned, and its clients still hold
// their locks. So no timeout ends F6. Only an operator does, in one of two ways: by emptying the
// node's data directory, or with AwaitBackup. The latter is safe even if it is left in a
// configuration by mistake, because the new cluster grants nothing until a restore.
//
// A node also defers to other empty nodes that have met a cluster. It neither saves that nor passes
// it on, or nodes that are emptied one at a time would keep reminding each other.

// sight keeps the first cluster, and the first address that is known for it.
func (f *formation) sight(s datadir.Sighting) {
	if !f.sighting.Cluster.Known() || f.sighting.Address == "" && f.sighting.Cluster == s.Cluster {
		f.sighting = s
	}
}

// remember records what a report says about existing clusters.
func (f *formation) remember(r peers.NodeReport) {
	//fault:cluster-forgotten false
	if !r.Empty() {
		f.sight(datadir.Sighting{Cluster: r.Cluster, Address: r.Address})
	}
	if !r.SeenCluster.Known() {
		delete(f.witnesses, r.ID)
	} else if len(f.witnesses) < seenMax {
		f.witnesses[r.ID] = r.SeenCluster
	}
}

// seenCluster returns the cluster that this empty node has met, unless that was declared lost.
func (f *formation) seenCluster() member.ClusterID {
	if f.awaitBackup || f.self.Cluster.Known() {
		return member.ClusterID{}
	}
	return f.sighting.Cluster
}

// remembered describes the cluster that keeps this node from forming another, or returns "".
func (f *formation) remembered() string {
	if seen := f.seenCluster(); seen.Known() {
		return fmt.Sprintf("has seen cluster %s at %s", seen, cmp.Or(f.sighting.Address, "an unknown address"))
	}
	if f.awaitBackup || len(f.witnesses) == 0 {
		return ""
	}
	id := slices.Min(slices.Collect(maps.Keys(f.witnesses)))
	return fmt.Sprintf("knows that %s has seen cluster %s", id, f.witnesses[id])
}

// adviceSilentCluster follows the result of remembered.
const adviceSilentCluster = ", which does not respond now, and will not bootstrap a second one: " +
	"restart or reconnect that cluster. If it is permanently lost, restart the new nodes with await-backup " +
	"(see lockd snapshot restore), or stop them and empty their data directories"
