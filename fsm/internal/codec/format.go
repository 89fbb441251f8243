package codec

import "hash/crc32"

// Castagnoli is the table for CRC-32C, the checksum of commands, entries and snapshots.
var Castagnoli = crc32.MakeTable(crc32.Castagnoli)

// KeyHashSize is the length of a hold key's hash, in hexadecimal digits.
const KeyHashSize = 32

// StoredMark, JobsMark and HoldsMark begin the Body of an OpRecover that carries stored values,
// jobs or holds. No keyspace request begins with any of them. No value or job has an empty name, so
// a longer mark is not the beginning of a list behind a shorter one.
const StoredMark, JobsMark, HoldsMark = "\x00", "\x00\x00", "\x00\x00\x00"

const (
	// ClustersMax is how many lost clusters are remembered. A client that knows none of them must
	// restart.
	ClustersMax = 16
	// ClusterSizeMax exceeds the length of a cluster ID.
	ClusterSizeMax = 64
)

// MinHoldLabel labels the remainder of a MinHold, whose session and label might no longer exist.
const MinHoldLabel = "an ended job"
