// Package membership groups the packages that decide which nodes belong to the cluster, and at
// which addresses:
//
//   - member defines member IDs and addresses.
//   - bootstrap lets an empty node form a cluster or join an existing one.
//   - gossip spreads node addresses. What it reports is only a hint.
//   - planner computes the Raft configuration changes that add, remove or replace a member
//     without losing quorum.
package membership
