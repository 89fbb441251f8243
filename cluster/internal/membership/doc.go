// Package membership decides which nodes belong to the cluster, at which addresses, and which of
// them should take over from the leader.
//
// Raft's configuration is the only record of the members; [member.Table] reads it. A [Manager]
// changes it:
//
//   - change.go runs an operator's change as a series of steps, on the node that received it.
//   - step.go executes one step on the leader.
//   - addresses.go commits this node's new address.
//   - poll.go asks the other nodes whether this one was removed, and detects quorum loss.
//   - transfer.go transfers leadership; failover.go campaigns when the leader exits or is silent.
//
// The subpackages are:
//
//   - member, which defines member IDs and addresses;
//   - planner, which computes the steps of a change so that none of them loses quorum;
//   - placement, which decides which voter should lead;
//   - bootstrap, which lets an empty node form a cluster or join an existing one;
//   - autopilot, which takes over from both the operator and bootstrap in a fleet;
//   - gossip, which spreads node addresses as hints.
//
// # Safety
//
// Invariant: no step takes the quorum from the voters that are alive, or the vote from the leader.
//
// Assumptions:
//
//   - No other change runs on the leader between a step's check and its entry. Enforced by
//     [ChangeLock].
//   - A voter counts as alive only if it stores entries. Enforced by [Manager.checkWritable].
//   - A step does not demote or remove the leader. Enforced by [Manager.checkStep].
//   - A successor is not being demoted. Enforced by [Manager.requestTransfer] and
//     [Manager.reconfigure], and if its request is delayed, by the successor (package raftpatch).
//   - A step arrives before its sender retries it after a timeout. Enforced by
//     [peers.Peers.Respond]. After a broken connection, a duplicate can be a few seconds late. It
//     is checked like any step.
package membership
