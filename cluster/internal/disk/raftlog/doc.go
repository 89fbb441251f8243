// Package raftlog implements Raft's write-ahead log, with one fsync per write.
//
// A log is a directory of segments. A segment is a fixed-size, preallocated file, so an fsync has
// little to write besides the entries. An append is a single write of consecutive records followed
// by one fsync, which [Log.Append] defers. The next segment's file is created when the last segment
// is half full. Apart from those two, at most one segment is open at a time, for reading.
//
//	segment: header | record record ... | zeros
//	record:  header with a checksum | payload, padded to eight bytes
//
// Nothing on disk is ever overwritten. A suffix is deleted by appending new entries with the same
// indexes, and a prefix by removing segments that have no live entries.
//
// # Safety
//
// Invariant: Open returns every acknowledged entry that was not deleted, or fails.
//
// Assumptions:
//
//   - A crash tears at most the last write, which was never acknowledged. Enforced by [Log.append].
//   - Other corruption does not pass for a torn write: each record has its write's sequence number,
//     and a checksum that covers its segment and offset. Enforced by [recovery.checkTorn].
//   - A missing or foreign segment is noticed: each has its owner's ID, and all but the last end
//     with a seal. Enforced by [recovery.run] and [readSegment].
//   - Deleted entries that reappear after a restart are harmless: Raft acknowledges nothing between
//     a deletion and the next append, and they leave no gap. Enforced by [Log.DeleteRange].
//   - An fsync is durable. Left to the user: "disks that honor fsync" in
//     docs/reference/conditions.md.
//   - Corruption does not extend to the end of the log, where it looks like a torn write (Alagappan
//     et al., Protocol-Aware Recovery for Consensus-Based Storage, FAST 2018, section 3.3). Left to
//     the user: "Corruption in the last block" in docs/reference/conditions.md.
package raftlog
