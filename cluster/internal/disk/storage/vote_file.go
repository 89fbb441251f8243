package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

// The vote file has two pairs of slots, which are written alternately. Both slots of a pair get the
// same record in one write and one fsync. A crash during a write corrupts at most one pair, and the
// other holds the previous hard state. Corruption at a single location affects one slot, and its
// twin takes over. The file never grows, so a node can vote even if its disk is full. A slot is a
// zero-padded record; raft.db gets the same record shortly afterwards.
const (
	slotSize = 4096 // one page per slot
	pairSize = 2 * slotSize
	pairs    = 2
)

// A recordHeader is the little-endian start of a record. The candidate follows it.
type recordHeader struct {
	Magic                  [8]byte
	Sum                    uint32 // CRC-32C of the rest of the record
	Length                 uint32 // length of the candidate
	Owner                  raftlog.Owner
	Number, Term, VoteTerm uint64
}

var (
	recordMagic = [8]byte([]byte("lockdvot"))
	headerSize  = binary.Size(recordHeader{})
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
)

const checksumStart = 12 // offset of the first checksummed byte

// A numberedHardState is a hard state and its write sequence number.
type numberedHardState struct {
	hardState
	number uint64
}

// A voteFile is the primary store of the current term and vote; see voteStore.
type voteFile struct {
	handle   *os.File
	owner    raftlog.Owner
	pair     int               // the pair that holds last
	last     numberedHardState // the newest record
	complete bool              // both pairs have a valid slot, so last is the latest write
}

// openVoteFile opens the vote file, and creates it if the directory is new.
func openVoteFile(dir string, identity datadir.Record) (_ *voteFile, err error) {
	path, f := filepath.Join(dir, datadir.VoteFile), &voteFile{owner: logOwner(identity.Instance)}
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		if identity.InUse() {
			return nil, errMissing(datadir.VoteFile)
		}
		record, err := encodeHardState(numberedHardState{}, f.owner)
		if err == nil {
			err = datadir.WriteDurably(path, bytes.Repeat(padToSlot(record), pairs*pairSize/slotSize))
		}
		if err != nil {
			return nil, err
		}
	}
	if f.handle, err = os.OpenFile(path, os.O_RDWR, 0); err != nil {
		return nil, err
	}
	if err := f.read(); err != nil {
		return nil, errors.Join(err, f.handle.Close())
	}
	return f, nil
}

// read finds the newest record.
func (f *voteFile) read() error {
	data := make([]byte, pairs*pairSize+1)
	if n, err := f.handle.ReadAt(data, 0); n != pairs*pairSize {
		if err == nil || errors.Is(err, io.EOF) {
			return fmt.Errorf("%w: the file is not %d bytes long", errDamagedVote, pairs*pairSize)
		}
		return err
	}
	var valid [pairs]bool
	for at := 0; at < pairs*pairSize; at += slotSize {
		if b, ok := decodeHardState(data[at:at+slotSize], f.owner); ok {
			if valid == [pairs]bool{} || b.number > f.last.number {
				f.pair, f.last = at/pairSize, b
			}
			valid[at/pairSize] = true
		}
	}
	if valid == [pairs]bool{} {
		return errDamagedVote
	}
	f.complete = valid == [pairs]bool{true, true}
	return nil
}

// write overwrites the older pair with one fsync. On success the hard state is durable.
func (f *voteFile) write(b numberedHardState, record []byte) error {
	pair := (f.pair + 1) % pairs
	if _, err := f.handle.WriteAt(bytes.Repeat(padToSlot(record), pairSize/slotSize), int64(pair)*pairSize); err != nil {
		return err
	}
	if err := f.handle.Sync(); err != nil {
		return err
	}
	f.pair, f.last = pair, b
	return nil
}

func padToSlot(record []byte) []byte { return append(record, make([]byte, slotSize-len(record))...) }

// encodeHardState returns the record for a hard state in the given owner's directory.
func encodeHardState(b numberedHardState, owner raftlog.Owner) ([]byte, error) {
	if len(b.candidate) > slotSize-headerSize {
		return nil, fmt.Errorf("candidate name of %d bytes is too long", len(b.candidate))
	}
	h := recordHeader{
		Magic: recordMagic, Length: uint32(len(b.candidate)), Owner: owner, Number: b.number, Term: b.term,
		VoteTerm: b.voteTerm,
	}
	data, err := binary.Append(nil, binary.LittleEndian, &h)
	data = append(data, b.candidate...)
	binary.LittleEndian.PutUint32(data[checksumStart-4:], crc32.Checksum(data[checksumStart:], castagnoli))
	return data, err
}

// decodeHardState returns false if the record is corrupt or belongs to another directory. It
// ignores trailing bytes.
func decodeHardState(data []byte, owner raftlog.Owner) (b numberedHardState, ok bool) {
	var h recordHeader
	if _, err := binary.Decode(data, binary.LittleEndian, &h); err != nil || h.Magic != recordMagic || h.Owner != owner ||
		int64(h.Length) > int64(len(data)-headerSize) {
		return b, false
	}
	data = data[:headerSize+int(h.Length)]
	b = numberedHardState{hardState{h.Term, h.VoteTerm, string(data[headerSize:])}, h.Number}
	return b, h.Sum == crc32.Checksum(data[checksumStart:], castagnoli)
}
