package fsm

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A Check is the last index that an entry's proposer had applied, and its rolling hash of outcomes
// at that index. A node with a different hash there has diverged.
type Check struct {
	Index api.Index `json:"index"`
	Hash  uint64    `json:"hash"`
}

// An Entry is one log entry: a batch of commands with one timestamp.
type Entry struct {
	// Term is the term in which the proposer stamped Now. If the entry was logged in a different
	// term, the commands run but time does not advance. Otherwise a leader that lost and regained
	// leadership could count the time in between, during which another leader renewed sessions.
	Term api.Term
	Now  api.Instant
	// Floor raises the counters of tokens and IDs before anything else happens, whatever the term.
	// It is at most api.FloorLimit, and 0 has no effect. See token.go.
	Floor api.Token
	// TokensOnly keeps Floor from raising IDs, which stay short. It is for a backend whose sessions
	// cannot reach another state. It is not encoded: a backend sets it in all entries, or in none.
	TokensOnly bool

	Check    Check
	Commands []api.Command

	raw  []byte // the encoded Commands, if the entry was decoded
	ends []int  // end offset of each command in raw
}

// An entry is a fixed-size header, its commands, and a CRC-32C of both:
//
//	magic 0xE1 | format number u8 | term u64 | now i64 | floor u64 | check index u64 |
//	check hash u64 | count u32 | commands | crc u32
//
// The header is written last, because the clock must be read after the last command is added.
// Otherwise a renewal sent in between would count from before it was sent, and its session could
// expire too early.
const (
	entryMagic      = 0xE1
	entryHeaderSize = 2 + 5*8 + 4
	entryTailSize   = 4
)

// AppendEntryHeader starts an entry in b[:0], leaving room for the header that SealEntry writes.
// Add commands with AppendCommand.
func AppendEntryHeader(b []byte) []byte {
	return append(b[:0], make([]byte, entryHeaderSize)...)
}

// SealEntry completes an entry of count commands: it writes the header and appends the
// checksum.
func SealEntry(b []byte, term api.Term, now api.Instant, floor api.Token, check Check, count int) []byte {
	h := append(b[:0], entryMagic, api.FormatNumber)
	h = binary.LittleEndian.AppendUint64(h, uint64(term))
	h = binary.LittleEndian.AppendUint64(h, uint64(now))
	h = binary.LittleEndian.AppendUint64(h, uint64(floor))
	h = binary.LittleEndian.AppendUint64(h, uint64(check.Index))
	h = binary.LittleEndian.AppendUint64(h, check.Hash)
	binary.LittleEndian.AppendUint32(h, uint32(count))
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, codec.Castagnoli))
}

// DecodeEntry decodes an entry into e, reusing e.Commands. The error is ErrCorrupt, ErrFormat, or
// ErrLevel if the entry raises the feature level beyond this build's. A node that cannot decode an
// entry in its log must stop, or it would diverge.
func DecodeEntry(b []byte, e *Entry) error {
	if len(b) < entryHeaderSize+entryTailSize || b[0] != entryMagic {
		return api.ErrCorrupt
	}
	body := b[:len(b)-entryTailSize]
	if binary.LittleEndian.Uint32(b[len(body):]) != crc32.Checksum(body, codec.Castagnoli) {
		return api.ErrCorrupt
	}
	if b[1] != api.FormatNumber {
		return api.CheckFormat(uint64(b[1]))
	}
	h := codec.Coder[[]byte]{In: body[2:entryHeaderSize], Reads: true}
	codec.Fixed(&h, &e.Term)
	codec.Fixed(&h, &e.Now)
	codec.Fixed(&h, &e.Floor)
	codec.Fixed(&h, &e.Check.Index)
	codec.Fixed(&h, &e.Check.Hash)
	count := int(binary.LittleEndian.Uint32(h.In))
	if count > CommandsMax || e.Now < 0 || e.Floor > api.FloorLimit {
		return api.ErrCorrupt
	}
	e.raw = body[entryHeaderSize:]
	var err error
	e.Commands, e.ends, err = DecodeCommands(e.raw, e.Commands[:0], e.ends[:0])
	if err == nil && len(e.ends) != count {
		err = api.ErrCorrupt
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
	return api.Sum(e.raw[start:e.ends[command]])
}

// An Encoded is a validated, encoded command, with the fields that a forwarding node needs.
type Encoded struct {
	Raw     []byte
	Op      api.Op
	Session api.SessionID // the sender; 0 if none
	Sum     uint32        // of Raw, see Sum
}

// DecodeCommands decodes all commands in src. It appends them to dst, reusing spare capacity, and
// appends each one's end offset to ends. Their strings share one copy of src. The error is
// ErrCorrupt, or ErrLevel if the commands require a newer build.
func DecodeCommands(src []byte, dst []api.Command, ends []int) ([]api.Command, []int, error) {
	x := codec.Coder[string]{In: string(src), Reads: true}
	for len(x.In) > 0 {
		if len(dst) >= CommandsMax {
			return dst, ends, api.ErrCorrupt
		}
		if len(dst) < cap(dst) {
			dst = dst[:len(dst)+1]
		} else {
			dst = append(dst, api.Command{})
		}
		c := &dst[len(dst)-1]
		*c = api.Command{Specs: c.Specs[:0], Writes: c.Writes[:0]}
		api.CodeCommand(&x, c)
		switch {
		case x.Bad:
			return dst, ends, api.ErrCorrupt
		case c.Op == api.OpLevel && c.Level > api.LevelLatest:
			return dst, ends, errLevel(c.Level)
		}
		ends = append(ends, len(src)-len(x.In))
	}
	return dst, ends, nil
}
