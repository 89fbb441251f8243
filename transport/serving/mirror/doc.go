// Package mirror publishes a cluster's locks in a Redis server. Programs start it through package
// transport/mirror.
//
// For a name under a Publish prefix, the hash lockd:held:NAME describes its holder. The hash is
// informational: it may lag, and nothing in the cluster waits for Redis.
//
// # How it works
//
// All state is in the state machine and in Redis. On every node, a grant or its end only marks the
// name in a worklist. The leader takes the marked names in batches, and writes their current state
// with one script (publish.go). So a name that changes many times is written once, and a batch that
// fails is simply marked again. A write that fails affects only its own name (batch.go,
// troubles.go).
//
// # Safety
//
// Invariant: the mirror never changes a key that it cannot parse, or that key's TTL. It keeps the
// fields that a later release has added to a hash.
//
// Assumptions:
//
//   - A hash or a counter that does not parse is skipped. Enforced by publishScript.
//   - A later release adds only fields that are safe to ignore. Left to that release:
//     "Extend a layout" in docs/internals/stores.md.
package mirror
