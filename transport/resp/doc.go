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
// docs/guide/redis.md lists the commands, and the differences from Redis.
package resp

// The design, for contributors.
//
// A node does not need to understand the intent of a command or script. It runs it optimistically
// on its local copy of the keys, using package data, and package script for Lua. The resulting
// changes become one state machine command (api.Write), which takes effect only if the keys are
// unchanged. Otherwise the node retries with the latest keys.
//
// # Life of a command
//
//	reader.go    parses its arguments
//	command.go   looks up the command and its keys
//	order.go     orders it after commands of the same connection that it might depend on
//	queue.go     orders it after this node's earlier commands on the same keys
//	round.go     runs it in a batch with its successors and commits the writes
//	merge.go     merges the batch's writes into one command
//	transact.go  reads the keys
//	blocked.go   shows names that a prefix lock or a waiter has taken, and lets releases pass
//	cached.go    recalls the locks among them that native clients have cached
//	access.go    checks what the client may read and write
//	overdue.go   withdraws it if its client might have given up
//	slot.go      sends the reply, in command order
//	taken.go     pushes back popped items whose reply cannot be delivered
//	unread.go    limits unread replies
//
// hub.go notifies connections of lock changes, through lock clients' channels (channel.go),
// keyspace events (keyspace.go) and key tracking (track.go). unblock.go does the same for blocked
// names.
//
// # Replies to avoid
//
// If the outcome of a command is unknown, the node closes the connection without a reply: most
// clients read null as "another client holds the lock", but some read it as "acquired". A rejection
// never starts with ERR, because the PHP extension also reads that as "another client holds the
// lock".
