// Package replication groups the packages that turn a command into a committed log entry and a
// response. A command passes through them in this order:
//
//   - forward runs on the node that received the command. It sends the command to the leader and
//     keeps it until the response arrives.
//   - leader runs on the leader. It batches commands into entries, stamps them with machine time
//     and proposes them to Raft.
//   - machine runs on every node. It applies committed entries to the state machine (package fsm)
//     and delivers responses and events.
//
// Package cluster connects them.
//
// # Responses and retries
//
// A follower learns that an entry is committed from the next append, which an idle leader sends
// after 50 to 100 ms. The leader therefore returns outcomes directly, and the follower uses
// whichever response comes first. If the two differ, one of the nodes has diverged. Responding only
// after the local apply would be simpler, but a follower applies an entry only after it has stored
// it: a slow or full disk would then delay every client of that follower.
//
// Once a command is sent, its outcome is unknown until the response arrives. The node resends it
// when the route changes, when the leader refuses it, after 4 s without a response, and when
// an installed snapshot covers its entry but lacks its response. (Acquires are not looked up in
// snapshots, because their response also says when the session was last renewed.) The state machine
// deduplicates retries.
//
// The bootstrap node starts as the only voter. It accepts no client commands until a quorum of the
// initial members are voters, because anything it acknowledged would be on one disk only.
//
// A node whose state cannot be trusted stops permanently (Node.Err): see package machine.
//
// # Time
//
// The leader keeps machine time, with package clock, and stamps it into entries.
// docs/internals/leases.md has the rules.
package replication
