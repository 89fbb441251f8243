package codec

import "hash/crc32"

// Castagnoli is the table for CRC-32C, the checksum of commands, entries and snapshots.
var Castagnoli = crc32.MakeTable(crc32.Castagnoli)

// KeyHashSize is the length of a hold key's hash, in hexadecimal digits.
const KeyHashSize = 32

// StoredMark and JobsMark begin the Body of an OpRecover that carries stored values or jobs. No
// keyspace request begins with either. No value has an empty name, so the second mark is not the
// beginning of a list of values.
const StoredMark, JobsMark = "\x00", "\x00\x00"

const (
	// ClustersMax is how many lost clusters are remembered. A client that knows none of them must
	// restart.
	ClustersMax = 16
	// ClusterSizeMax exceeds the length of a cluster ID.
	ClusterSizeMax = 64
)

// MinHoldLabel labels the remainder of a MinHold, whose session and label might no longer exist.
const MinHoldLabel = "an ended job"
