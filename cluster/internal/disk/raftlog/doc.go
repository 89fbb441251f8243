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
// indexes, and a prefix by removing segments that have no live entries. After a crash, deleted
// entries that had not yet been replaced might reappear. This is safe because Raft acknowledges
// nothing between the deletion and the next append.
//
// A crash can leave one torn write at the end of the last segment. That write was never
// acknowledged, and Open discards all of it. Any other corruption makes Open fail instead of
// truncating the log: if a node forgot entries that it had acknowledged, the cluster could lose
// them. To distinguish the two cases, each record carries the sequence number of its write. If a
// valid record from a later write follows an invalid record, the invalid one was acknowledged and
// is corrupt. A record's checksum also covers its segment and offset. Every segment but the last
// ends with a seal record, and every segment carries its owner's ID.
//
// Corruption that extends to the end of the log (it is in the last write, or no later record is
// intact) is indistinguishable from a torn write. Knowing that the log was closed cleanly would not
// help, since closing writes nothing (Alagappan et al., Protocol-Aware Recovery for Consensus-Based
// Storage, FAST 2018, section 3.3).
package raftlog
