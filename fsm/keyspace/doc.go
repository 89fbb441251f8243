// Package keyspace implements the part of etcd's data model that its lock clients need: a small
// key-value store with leases, transactions and a history. Like package fsm, which drives it, it is
// deterministic and has no clock, goroutines or I/O.
//
// It is not a database. All keys are in memory, the limits are low, and the history is short.
//
// Use its types to build the [Request] that an api.OpKeyspace carries (fsm.AppendKeyspaceRequest),
// to read its [Response] (fsm.DecodeKeyspaceResponse), and to read keys from a [View]
// (fsm.View.Keyspace). Only the state machine needs a [State]. To serve etcd clients, use package
// transport/etcd.
//
// # Revisions
//
// Every change has a revision, drawn from the same counter as fencing tokens. The revision at which
// an etcd client gets a lock is therefore higher than every earlier holder's token, and lower than
// every later one's. Revisions have gaps, where tokens were issued.
//
// # Locks
//
// etcd clients lock by creating keys. Two kinds of key, called lock keys, hold or wait for one of
// lockd's locks:
//
//   - NAME/ID, attached to the lease ID (in hexadecimal or decimal), as in the locks and elections
//     of etcd's own library. These keys hold or wait for NAME in creation order.
//   - NAME, attached to a lease and created by a transaction that compares it: a single-key lock.
//     While NAME is held, the key exists for any client that asks.
//
// Conversely, once an etcd client requests a lock, its other holders and waiters get placeholder
// keys, because clients learn who is ahead of them by listing the keys under NAME/. Requests can
// read placeholders but not change them.
//
// # Time
//
// A lease expires LeaseGrace after its TTL, because clients notice its expiry late. An election
// restores every lease's full TTL, since clients could not renew while there was no leader.
package keyspace
