package boltlog

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

// A record is an entry whose Extensions end with a trailer, little-endian:
//
//	u64 the previous entry's term, or 0 if the log was empty
//	u32 CRC-32C of the owner and the rest of the record
const (
	checksumSize = 4
	trailerSize  = 8 + checksumSize
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// seal returns an entry's record, which shares its Data.
func seal(entry raft.Log, owner raftlog.Owner, previousTerm uint64) *raft.Log {
	entry.AppendedAt = entry.AppendedAt.UTC() // not every time zone can be encoded
	entry.Extensions = binary.LittleEndian.AppendUint64(slices.Clip(entry.Extensions), previousTerm)
	entry.Extensions = binary.LittleEndian.AppendUint32(entry.Extensions, checksum(&entry, owner))
	return &entry
}

// unseal turns a record into its entry, and reports whether it is valid.
func unseal(record *raft.Log, owner raftlog.Owner) (previousTerm uint64, valid bool) {
	stored := record.Extensions
	if len(stored) < trailerSize {
		return 0, false
	}
	trailerAt := len(stored) - trailerSize
	checksumAt := len(stored) - checksumSize
	record.Extensions = stored[:checksumAt]
	//fault:bolt-ignores-checksum false
	if checksum(record, owner) != binary.LittleEndian.Uint32(stored[checksumAt:]) {
		return 0, false
	}
	// An encoded time has more bits than the checksum covers, such as its zone.
	record.AppendedAt = time.Unix(record.AppendedAt.Unix(), int64(record.AppendedAt.Nanosecond())).UTC()
	record.Extensions = append([]byte(nil), stored[:trailerAt]...)
	return binary.LittleEndian.Uint64(stored[trailerAt:]), true
}

func checksum(record *raft.Log, owner raftlog.Owner) uint32 {
	head := owner[:]
	for _, field := range []uint64{
		record.Index, record.Term, uint64(record.Type),
		uint64(record.AppendedAt.Unix()), uint64(record.AppendedAt.Nanosecond()), uint64(len(record.Data)),
	} {
		head = binary.LittleEndian.AppendUint64(head, field)
	}
	sum := crc32.Checksum(head, castagnoli)
	sum = crc32.Update(sum, castagnoli, record.Data)
	return crc32.Update(sum, castagnoli, record.Extensions)
}

// boundsIndex is the key of a record that no entry can have. Its Data is the log's first index, and
// an index that the log reaches, as two u64. A corrupt page number can leave a well-formed part of
// the tree, so the tree alone does not prove where the log ends. Its trailer has the last term.
const (
	boundsIndex = 0
	boundsSize  = 16
)

func boundsRecord(owner raftlog.Owner, first, last, lastTerm uint64) *raft.Log {
	data := binary.LittleEndian.AppendUint64(nil, first)
	return seal(raft.Log{Index: boundsIndex, Data: binary.LittleEndian.AppendUint64(data, last)}, owner, lastTerm)
}
