// Package resp serves the Redis protocol, so that unmodified Redis lock clients work with a lockd
// cluster. Pass a [Protocol] to package [github.com/lockd-io/lockd/cluster/server]:
//
//	func main() {
//		worker.Main() // for Scripts
//		...
//		s, err := server.Open(server.Config{
//			Node:      node,
//			Protocols: []server.Protocol{resp.Protocol{Scripts: true}},
//		})
//
// A key is an exclusive lock, and its value identifies the holder: any client that knows the value
// can extend and release the lock, over any connection to any node. Redis clients and lockd clients
// that use the same name exclude each other.
//
// docs/reference/redis-protocol.md lists the commands, and the differences from Redis.
//
// # Safety
//
// Invariant: a command, script or transaction takes effect at most once, atomically, between its
// arrival and its reply, and a key lasts for its TTL from then unless a client changes it.
//
// Assumptions:
//
//   - What a command has read, on a copy that can be stale, is unchanged at its commit: keys,
//     expiries and listings. Enforced by [round.add], whose conditions fsm/valuehold.go checks.
//   - A reply without a commit comes from one state, read after the command arrived. Enforced by
//     [server.settle].
//   - A connection's commands take effect in order, and none after one whose outcome is unknown.
//     Enforced by order.go and [round.runGroup].
//   - Commands that share a commit see each other's changes, or cannot affect each other. Enforced
//     by [attempt.find] and [round.isIndependent].
//   - A write with an unknown outcome is not repeated if it could succeed twice, and gets no reply.
//     Enforced by package agent and [entry.unwritten].
//   - A command that waited in a node changes no value that was set after its client's retry.
//     Enforced by overdue.go. Other delays are left to the user: "Delayed duplicates" in
//     docs/reference/conditions.md.
//   - Where a client uses TIME or an absolute expiry, the nodes' wall clocks agree. Left to the
//     user: "Clock errors" in docs/reference/time.md.
package resp

// The design, for contributors.
//
// A node does not need to understand the intent of a command or script. It runs it optimistically
// on its local copy of the keys, using package data, and package script for Lua, and again on the
// latest keys if the state machine rejects the resulting changes (api.Write).
//
// # Life of a command
//
//	conn.dispatch  looks up what reader.go has parsed, and finds its keys (command.go)
//	conn.begin     makes it wait for the earlier commands of its connection (order.go)
//	server.gather  adds it to what the client's other connections have sent meanwhile (batch.go)
//	batch.run      runs all those commands, commits their writes as one, and replies
//
// Running a command is a round (round.go): it reads its keys (attempt.go), and its changes become
// writes (round.add). A command that cannot finish with a batch continues in a goroutine of its
// own:
//
//	group.go       it is part of a pipeline, whose commands share a round
//	queue.go       another command is using its keys; the next round takes all that wait for them
//	server.settle  it changes nothing, and so needs the latest keys, or its writes were rejected
//	blocked.go     a waiter has taken its name
//
// Every command is checked for rights (access.go), and withdrawn if its client might have given up
// (overdue.go). Replies are sent in command order, and limited while they are unread (send.go). If
// one cannot be delivered, the item that it has popped is pushed back (conn.reclaim).
//
// MULTI queues commands, and EXEC runs them as one if no client has written a watched key
// (transaction.go).
//
// hub.go notifies connections of lock changes, through lock clients' channels and keyspace events
// (channel.go) and key tracking (tracking.go), and wakes blocking commands (pop.go). hub.review
// does the same for blocked names. Blocking commands take turns across nodes (pop_order.go).
//
// # Replies to avoid
//
// If the outcome of a command is unknown, the node closes the connection without a reply: most
// clients read null as "another client holds the lock", but some read it as "acquired". A refusal
// (refusal.go) never starts with ERR, because the PHP extension also reads that as "another client
// holds the lock".
