// Package boltlog keeps Raft's log in raft-boltdb's BoltStore, as an alternative to package
// raftlog, whose contract and errors it shares.
//
// BoltStore accepts gaps and returns corrupt entries as they are, so this package adds contiguous
// indexes, checksums, and a verification of the whole file. It allocates the file ahead of the
// writes, so that a full disk only refuses an append, and erases deleted entries in bounded steps.
//
// # Safety
//
// Invariant: Open returns every acknowledged entry that was not deleted, or fails.
//
// Assumptions:
//
//   - An entry is acknowledged only after its transaction has committed, and no transaction follows
//     one that has failed. Enforced by [Log.flush] and [Log.commit].
//   - A lost file does not pass for a new one, although bbolt initializes a missing or empty file.
//     Enforced by [Create] and [checkPages].
//   - bbolt, which trusts its pages, opens only a well-formed tree. Enforced by [checkPages].
//   - A corrupt or foreign entry is noticed: its checksum covers all its fields and the directory's
//     instance. Enforced by [unseal].
//   - A missing entry is noticed, and so is a replaced one that an old page brings back: each entry
//     has its predecessor's term, which identifies all earlier entries, and each append records the
//     log's bounds. Enforced by [Log.verify].
//   - Deleted entries that are still in the file stay outside the stored bounds. Enforced by
//     [Log.Reclaim] and [Log.Append].
//   - An fsync is durable. Left to the user: "disks that honor fsync" in
//     docs/reference/conditions.md.
//   - The whole tree does not revert to an older version, as it does when bbolt takes a corrupt
//     meta page for a torn write. Left to the user: "damage can shorten the log's end unnoticed" in
//     docs/reference/conditions.md.
package boltlog
