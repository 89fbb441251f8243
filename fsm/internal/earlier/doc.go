// Package earlier decodes the backups of the formats that precede api.FormatVersion. It is the only
// code that knows them, and docs/internals/formats.md lists them.
//
// The logs of those builds mean something else under today's rules, but a backup has no log. And a
// restore keeps only what outlives all sessions. So a Decoder extracts just that, and how long
// clients might rely on the rest. Sessions and queues are never converted, because they obeyed
// other invariants.
//
// # Safety
//
// Invariant: a name that a client of the old cluster might still hold is not granted by the new
// one, unless the operator has dropped that hold.
//
// Assumptions:
//
//   - Each session, etcd lease and waiter counts towards the grace period, as it does in a current
//     backup. Enforced by [Decoder.Record].
//   - Each hold without a session is carried or reported. Enforced by [Decoder.Contents].
//   - A reported hold stops the restore. Enforced by cluster/plumbing/backup/convert.go.
package earlier
