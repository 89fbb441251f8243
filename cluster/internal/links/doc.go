// Package links groups the packages that connect a node to the other nodes:
//
//   - peers opens and accepts streams, and verifies that the other end is the member it claims
//     to be.
//   - raftpatch corrects and extends hashicorp/raft, whose messages it carries over those streams.
//   - probe measures the links between voters.
//   - hashilog adapts the log output of the Raft and gossip libraries to slog.
//
// The listener, TLS and the cluster key handshake are in package transport.
package links
