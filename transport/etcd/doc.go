// Package etcd serves the subset of the etcd v3 API that lock clients use: keys, leases, watches,
// and the lock and election services, over gRPC and JSON. Unmodified etcd clients can take lockd
// locks, which exclude all other lockd clients.
//
// Pass a [Protocol] to package [github.com/lockd-io/lockd/cluster/server]:
//
//	s, err := server.Open(server.Config{Node: node, Protocols: []server.Protocol{etcd.Protocol{}}})
//
// docs/reference/etcd-protocol.md says which keys are locks, and lists the differences from etcd.
// To use an etcd cluster from lockd's client instead, see package lockapi/etcd.
package etcd

// The keys live in package keyspace, a small store alongside the locks in the state machine; its
// package comment defines which keys are locks. This package only translates. Requests become
// commands in the node's own session, so each takes effect at most once, and watches follow the
// changes that this node applies.
