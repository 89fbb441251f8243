// Package etcd serves the subset of the etcd v3 API that lock clients use: keys, leases, watches,
// and the lock and election services, over gRPC and JSON. Unmodified etcd clients can take lockd
// locks, which exclude all other lockd clients.
//
// Pass a [Protocol] to package [github.com/lockd-io/lockd/cluster/server]:
//
//	s, err := server.Open(server.Config{Node: node, Protocols: []server.Protocol{etcd.Protocol{}}})
//
// docs/guide/etcd.md says which calls take locks, and lists the main differences from etcd.
// To use an etcd cluster from lockd's client instead, see package lockapi/etcd.
//
// # Safety
//
// Invariant: a client whose key is first in its queue holds the lock, until the key is deleted or
// its lease has gone unrenewed for its TTL and [keyspace.LeaseGrace].
//
// Assumptions:
//
//   - Every holder and waiter ahead of a key has an earlier key. Enforced by
//     fsm/etcd.go.
//   - A renewal is acknowledged only after it is committed. Enforced by [renewals.send].
//   - A read is linearizable unless it is serializable, or finds no key up to a revision that the
//     node has applied, which stays true. Enforced by [server.read] and [server.first].
//   - A watch can lag, but one that has lost changes is canceled. Enforced by
//     [watchStream.compacted] and watch_lost.go.
//   - A write takes effect at most once. Enforced by package agent.
//   - A write that waited in a node changes no key that was written after its client's retry.
//     Enforced by [server.send] and [server.nested]. Other delays are left to the user: "Delayed
//     duplicates" in docs/reference/conditions.md.
//   - A client that counts the TTL from a renewal's response gets that within the grace. Left to
//     the user: "Clock errors" in docs/reference/time.md.
package etcd

// The keys live in package keyspace, a small store alongside the locks in the state machine; its
// package comment defines which keys are locks. This package only translates.
