package fsm

import (
	"encoding/binary"
	"hash/crc32"
)

// An entry is a fixed-size header, its commands, and a CRC-32C of both:
//
//	magic 0xE1 | version u8 | term u64 | now i64 | check index u64 | check hash u64 |
//	count u32 | commands | crc u32
//
// The header is written last, because the clock must be read after the last command is added.
// Otherwise a renewal sent in between would count from before it was sent, and its session could
// expire too early.
const (
	entryMagic      = 0xE1
	entryHeaderSize = 2 + 4*8 + 4
	entryTailSize   = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// AppendEntryHeader starts an entry in b[:0], leaving room for the header that SealEntry writes.
// Add commands with AppendCommand.
func AppendEntryHeader(b []byte) []byte {
	return append(b[:0], make([]byte, entryHeaderSize)...)
}

// SealEntry completes an entry of count commands: it writes the header and appends the
// checksum.
func SealEntry(b []byte, term Term, now Instant, check Check, count int) []byte {
	h := append(b[:0], entryMagic, FormatVersion)
	h = binary.LittleEndian.AppendUint64(h, uint64(term))
	h = binary.LittleEndian.AppendUint64(h, uint64(now))
	h = binary.LittleEndian.AppendUint64(h, uint64(check.Index))
	h = binary.LittleEndian.AppendUint64(h, check.Hash)
	binary.LittleEndian.AppendUint32(h, uint32(count))
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// DecodeEntry decodes an entry into e, reusing e.Commands. The error is ErrCorrupt, ErrFormat, or
// ErrLevel if the entry raises the feature level beyond this build's. A node that cannot decode an
// entry in its log must stop, or it would diverge.
func DecodeEntry(b []byte, e *Entry) error {
	if len(b) < entryHeaderSize+entryTailSize || b[0] != entryMagic {
		return ErrCorrupt
	}
	body := b[:len(b)-entryTailSize]
	if binary.LittleEndian.Uint32(b[len(body):]) != crc32.Checksum(body, castagnoli) {
		return ErrCorrupt
	}
	if err := CheckFormat(uint64(b[1])); err != nil {
		return err
	}
	h := coder[[]byte]{in: body[2:entryHeaderSize], reads: true}
	fixed(&h, &e.Term)
	fixed(&h, &e.Now)
	fixed(&h, &e.Check.Index)
	fixed(&h, &e.Check.Hash)
	count := int(binary.LittleEndian.Uint32(h.in))
	if count > CommandsMax || e.Now < 0 {
		return ErrCorrupt
	}
	e.raw = body[entryHeaderSize:]
	var err error
	if e.Commands, e.ends, err = DecodeCommands(e.raw, e.Commands[:0], e.ends[:0]); err == nil && len(e.ends) != count {
		err = ErrCorrupt
	}
	return err
}

// Sum returns the Sum of one command. The entry must come from DecodeEntry, and its bytes must be
// unchanged.
func (e *Entry) Sum(command int) uint32 {
	start := 0
	if command > 0 {
		start = e.ends[command-1]
	}
	return Sum(e.raw[start:e.ends[command]])
}
