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
// Package cluster connects the three.
package replication
