package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

// Record layout, little-endian:
//
//	 0 u32 CRC-32C of the segment's seed, the record's offset and the rest of the record
//	 4 u32 payload size
//	 8 u64 index
//	16 u64 term
//	24 u64 write sequence number, from 1 over the lifetime of the log
//	32 i64 append time in Unix nanoseconds; 0 if unknown
//	40 u32 size of the extensions, which are at the end of the payload
//	44 u8 kind, 45 u8 flags, 46 u8 Raft entry type, 47 zero
//	48 payload, zero-padded to a multiple of eight bytes
const (
	recordHeader = 48
	recordAlign  = 8
	// payloadMax limits how much is read if the size in a header is corrupt. Real entries,
	// including Raft's configuration entries, are far smaller.
	payloadMax = 8 << 20
	// writeMax limits the size of one write, and therefore of a segment created to fit it.
	writeMax = 64 << 20
)

// Record kinds.
const (
	kindEntry = 1 + iota
	kindSeal  // the log continues in the next segment
)

// Record flags.
const (
	flagLast  = 1 << iota // the last record of its write
	flagReset             // the first record of an empty log: all earlier entries are deleted
	flagsAll  = flagLast | flagReset
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errNotARecord = errors.New("no valid record")

// A recordHead is a decoded record header.
type recordHead struct {
	size, extensions   uint32
	index, term, write uint64
	appended           int64
	kind, flags, typ   uint8
}

// recordSize returns the size of a record with a payload of the given size.
func recordSize(size int) int {
	return (recordHeader + size + recordAlign - 1) &^ (recordAlign - 1)
}

// appendRecord encodes a record that will be written at offset in its segment.
func appendRecord(to []byte, seed uint32, offset int64, h recordHead, payload ...[]byte) []byte {
	at := len(to)
	h.size = 0
	for _, p := range payload {
		h.size += uint32(len(p))
	}
	to = append(to, 0, 0, 0, 0)
	to = binary.LittleEndian.AppendUint32(to, h.size)
	to = binary.LittleEndian.AppendUint64(to, h.index)
	to = binary.LittleEndian.AppendUint64(to, h.term)
	to = binary.LittleEndian.AppendUint64(to, h.write)
	to = binary.LittleEndian.AppendUint64(to, uint64(h.appended))
	to = binary.LittleEndian.AppendUint32(to, h.extensions)
	to = append(to, h.kind, h.flags, h.typ, 0)
	for _, p := range payload {
		to = append(to, p...)
	}
	for (len(to)-at)%recordAlign != 0 {
		to = append(to, 0)
	}
	binary.LittleEndian.PutUint32(to[at:], checksum(seed, offset, to[at+4:]))
	return to
}

// checksum returns a record's checksum. rest is everything after the checksum field, including the
// padding.
func checksum(seed uint32, offset int64, rest []byte) uint32 {
	var place [8]byte
	binary.LittleEndian.PutUint64(place[:], uint64(offset))
	return crc32.Update(crc32.Update(seed, castagnoli, place[:]), castagnoli, rest)
}

// readRecord decodes the record at the start of data, which is at offset in its segment. It returns
// errNotARecord if the record is invalid in any way.
func readRecord(data []byte, seed uint32, offset int64) (h recordHead, payload []byte, err error) {
	if len(data) < recordHeader {
		return recordHead{}, nil, errNotARecord
	}
	h = recordHead{
		size:       binary.LittleEndian.Uint32(data[4:]),
		index:      binary.LittleEndian.Uint64(data[8:]),
		term:       binary.LittleEndian.Uint64(data[16:]),
		write:      binary.LittleEndian.Uint64(data[24:]),
		appended:   int64(binary.LittleEndian.Uint64(data[32:])),
		extensions: binary.LittleEndian.Uint32(data[40:]),
		kind:       data[44], flags: data[45], typ: data[46],
	}
	// These cheap checks reject most invalid data without computing a checksum.
	if h.kind < kindEntry || h.kind > kindSeal || h.flags&^flagsAll != 0 || data[47] != 0 ||
		h.size > payloadMax || h.extensions > h.size || recordSize(int(h.size)) > len(data) {
		return recordHead{}, nil, errNotARecord
	}
	if binary.LittleEndian.Uint32(data) != checksum(seed, offset, data[4:recordSize(int(h.size))]) {
		return recordHead{}, nil, errNotARecord
	}
	return h, data[recordHeader : recordHeader+int(h.size)], nil
}

// entryHead returns the record header for an entry.
func entryHead(entry *raft.Log, write uint64) recordHead {
	h := recordHead{
		index: entry.Index, term: entry.Term, write: write, kind: kindEntry, typ: uint8(entry.Type),
		extensions: uint32(len(entry.Extensions)),
	}
	if !entry.AppendedAt.IsZero() {
		h.appended = entry.AppendedAt.UnixNano()
	}
	return h
}

// fillEntry populates entry from a record. entry retains payload.
func (h recordHead) fillEntry(entry *raft.Log, payload []byte) {
	data := len(payload) - int(h.extensions)
	*entry = raft.Log{
		Index: h.index, Term: h.term, Type: raft.LogType(h.typ),
		Data: payload[:data:data], Extensions: payload[data:],
	}
	if h.extensions == 0 {
		entry.Extensions = nil
	}
	if h.appended != 0 {
		entry.AppendedAt = time.Unix(0, h.appended)
	}
}

func checkSize(entry *raft.Log) error {
	if size := len(entry.Data) + len(entry.Extensions); size > payloadMax {
		return fmt.Errorf("entry %d of %d bytes exceeds the limit of %d", entry.Index, size, payloadMax)
	}
	return nil
}
