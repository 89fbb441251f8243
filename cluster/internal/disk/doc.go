// Package disk groups the packages that manage a node's durable state:
//
//   - datadir locks the data directory and stores the node's identity.
//   - storage stores Raft's term, vote, snapshots and log (package raftlog or boltlog), and
//     monitors free space and write latency.
//   - failure defines the errors with which a node stops when it can no longer trust its state.
//
// Package cluster polls these for its Condition, which transport/serving/diagnose reports to
// operators.
package disk
