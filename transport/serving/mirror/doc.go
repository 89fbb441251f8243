// Package mirror publishes a cluster's locks in a Redis server and makes them mutually exclusive
// with the locks of plain Redis clients.
//
// Programs start it through package transport/mirror.
//
// The mirror is active on the leader; on followers it only tracks changes. Nothing else in the
// cluster waits for Redis.
//
// # Published names
//
// For a name under a Publish prefix, the hash lockd:held:NAME describes its holder (publish.go).
// The hash is informational: it may lag, and the cluster does not depend on it.
//
// # Guarded names
//
// A name under a Guard prefix is held only while the Redis string key NAME is set for it. Clients
// that lock with SET NAME value NX PX use the same key, so they and the cluster exclude each other.
// The value is lockd:CLUSTER:TURN, where a turn is the number that the state machine assigns to
// each waiter, in arrival order.
//
//	client         acquires NAME
//	state machine  queues it as turn 7
//	mirror         sees that 7 is first in the queue; reads the machine time, S
//	               SET NAME lockd:CLUSTER:7 PX K, if the key is free or has a lower turn
//	               OpConfirm turn=7 since=S maxhold=L
//	state machine  grants NAME until S+L
//
// # Safety
//
// Invariant: a guarded name's key has its holder's turn until the hold ends or its client gives up.
//
// Assumptions:
//
//   - The client counts L from a command that it sent before S, and S is read before the key is set
//     for K > L. Enforced by guard.take and keyLife.
//   - A script and a Redis client mean the same key by a name. Enforced by server.call.
//   - Only a script that has succeeded confirms a key. Enforced by guard.take.
//   - Turns are granted in order and never reused, even behind a prefix lock, so all below the
//     first have ended. Enforced by package fsm.
//   - Only the keys of ended turns are replaced or deleted, even by a deposed leader's mirror.
//     Enforced by guard.next, takeScript and dropScript.
//   - Redis has one master, which keeps its keys, and whose clock does not jump forward. Left to
//     the user: "Remaining risks" in docs/operate/redis-mirror.md.
//
// If another client has a holder's key, or the address has led only to replicas for replicaMax, the
// last assumption has failed. The mirror then revokes the grant, to shorten the overlap.
//
// Invariant: a revocation frees a name no earlier than its key's confirmed deadline, so lockd's own
// clients exclude each other even if the holder misses the event.
//
// Assumptions:
//
//   - The client gives up by that deadline. Enforced by package session.
//   - The name stays taken until then, under any leader. Enforced by fsm.State.revoke.
//   - A replica extends no deadline. Enforced by takeScript, which writes whenever it succeeds.
//
// Invariant: the mirror never changes a key that it cannot parse, or that key's TTL. It keeps the
// fields that a later release has appended to a turn or added to a hash.
//
// Assumptions:
//
//   - A guarded key that does not parse counts as another client's lock. Enforced by turnOf.
//   - A hash or a counter that does not parse is skipped. Enforced by publishScript.
//   - A queue that does not parse is neither passed nor written. Enforced by queues.
//   - A later release adds only fields that are safe to ignore. Left to that release:
//     "Extend a layout" in docs/internals/stores.md.
//
// # How it works
//
// All state is in the state machine and in Redis. Each change marks a name. For a marked name, the
// mirror reads the state and takes one step: it sets the key for the first waiter, or deletes it.
// Names that are marked together share one script and one log entry. The keys of held locks are
// refreshed every second, and confirmed after a third of L. A new leader therefore starts with all
// names in use.
//
// A step that fails affects only its own name (batch.go, troubles.go). The cluster takes turns with
// redis:// clients in their queue (queue.go), and leaves gaps for clients that poll (gaps.go).
package mirror
