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
	"github.com/lockd-io/lockd/cluster/raftlog"
)

// The file of term and vote has two pairs of slots, which are written in turn. Both slots of a pair
// get the same record in one write and one fsync. A crash during a write damages one pair at most,
// and the other has the ballot before. A single damaged place spoils one slot, and the other one of
// its pair decides. The file never grows, so that a node can vote although its disk is full. A slot
// has a record and zeros. raft.db has the same record, a moment later.
const (
	slotSize = 4096 // a page of its own
	pairSize = 2 * slotSize
	pairs    = 2
)

// A recordHeader is the beginning of a record, in little endian. The candidate follows.
type recordHeader struct {
	Magic                  [8]byte
	Sum                    uint32 // CRC-32C of what follows
	Length                 uint32 // of the candidate
	Mark                   raftlog.Owner
	Number, Term, VoteTerm uint64
}

var (
	recordMagic = [8]byte([]byte("lockdvot"))
	headerSize  = binary.Size(recordHeader{})
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
)

const summed = 12 // where the sum begins

// A numberedBallot is a ballot and how many were written before it.
type numberedBallot struct {
	ballot
	number uint64
}

// A voteFile has the current term and the vote: see voteStore.
type voteFile struct {
	handle *os.File
	mark   raftlog.Owner
	pair   int            // has last
	last   numberedBallot // the newest
	whole  bool           // both pairs have a sound slot, so that last is the last one written
}

// openVoteFile opens the file, which it creates if the directory is new.
func openVoteFile(dir string, identity datadir.Record) (_ *voteFile, err error) {
	path, f := filepath.Join(dir, datadir.VoteFile), &voteFile{mark: logMark(identity.Instance)}
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		if identity.InUse() {
			return nil, errMissing(datadir.VoteFile)
		}
		record, err := encodeBallot(numberedBallot{}, f.mark)
		if err == nil {
			err = datadir.WriteDurably(path, bytes.Repeat(slotOf(record), pairs*pairSize/slotSize))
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
			return fmt.Errorf("%w: the file does not have %d bytes", errDamagedVote, pairs*pairSize)
		}
		return err
	}
	var sound [pairs]bool
	for at := 0; at < pairs*pairSize; at += slotSize {
		if b, ok := decodeBallot(data[at:at+slotSize], f.mark); ok {
			if sound == [pairs]bool{} || b.number > f.last.number {
				f.pair, f.last = at/pairSize, b
			}
			sound[at/pairSize] = true
		}
	}
	if sound == [pairs]bool{} {
		return errDamagedVote
	}
	f.whole = sound == [pairs]bool{true, true}
	return nil
}

// write replaces the older pair, by one fsync. After nil the ballot survives a power failure.
func (f *voteFile) write(b numberedBallot, record []byte) error {
	pair := (f.pair + 1) % pairs
	if _, err := f.handle.WriteAt(bytes.Repeat(slotOf(record), pairSize/slotSize), int64(pair)*pairSize); err != nil {
		return err
	}
	if err := f.handle.Sync(); err != nil {
		return err
	}
	f.pair, f.last = pair, b
	return nil
}

func slotOf(record []byte) []byte { return append(record, make([]byte, slotSize-len(record))...) }

// encodeBallot returns the record of a ballot, for the directory with this mark.
func encodeBallot(b numberedBallot, mark raftlog.Owner) ([]byte, error) {
	if len(b.candidate) > slotSize-headerSize {
		return nil, fmt.Errorf("a vote for a name of %d bytes", len(b.candidate))
	}
	h := recordHeader{Magic: recordMagic, Length: uint32(len(b.candidate)), Mark: mark, Number: b.number, Term: b.term, VoteTerm: b.voteTerm}
	data, err := binary.Append(nil, binary.LittleEndian, &h)
	data = append(data, b.candidate...)
	binary.LittleEndian.PutUint32(data[summed-4:], crc32.Checksum(data[summed:], castagnoli))
	return data, err
}

// decodeBallot returns false if a record is damaged, or of another directory. What follows the record does not matter.
func decodeBallot(data []byte, mark raftlog.Owner) (b numberedBallot, ok bool) {
	var h recordHeader
	if _, err := binary.Decode(data, binary.LittleEndian, &h); err != nil || h.Magic != recordMagic || h.Mark != mark || int64(h.Length) > int64(len(data)-headerSize) {
		return b, false
	}
	data = data[:headerSize+int(h.Length)]
	b = numberedBallot{ballot{h.Term, h.VoteTerm, string(data[headerSize:])}, h.Number}
	return b, h.Sum == crc32.Checksum(data[summed:], castagnoli)
}
