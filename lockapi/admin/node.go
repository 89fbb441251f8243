package admin

import "context"

// A Node is an embedded node, as the operator of its program sees it: see cluster.Node.Admin
// and fleet.Replica.Admin.
type Node interface {
	Operator

	// Status returns this node's view of its cluster. It sends nothing, and never fails.
	Status(context.Context) (Status, error)
	// Metrics returns the current metrics. It may block while an entry is being applied.
	Metrics() Metrics
	// DeclareLost makes the survivors of a fleet form a new cluster, like `lockd fleet recover`.
	// The caller asserts that most voters are permanently gone: if they are only partitioned, they
	// keep granting the same locks. It returns the lost cluster's ID. The error is ErrRefused if
	// this node has recently had a leader.
	//
	// If this node knows of no cluster, the caller asserts that the listed addresses which do not
	// respond are dead. The node then forms a cluster without them, and the ID is "".
	DeclareLost() (cluster string, err error)
}
