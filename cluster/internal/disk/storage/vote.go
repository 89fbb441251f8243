package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/raftlog"
)

// errDamagedVote: the term or the vote cannot be what this node has written.
var errDamagedVote = errors.New("the term or the vote is damaged")

// A ballot is what raft must never forget: the current term, and for whom this node has voted.
type ballot struct {
	term      uint64
	voteTerm  uint64 // of the last vote
	candidate string // "": nobody in voteTerm
}

// A voteStore is raft's StableStore. It writes each ballot to a small file with checksums, and then to raft.db, a file of raft-boltdb.
// The number of a ballot tells which of the two is newer.
//
// One file is not enough. If the newer meta page of bbolt is damaged, it silently returns to the state before the last write. A node that
// has forgotten its vote could vote for a second candidate in the same term. So a single damaged place in either file loses nothing:
// without raft.db the small file decides, if it is whole; and if it is not, raft.db has what is missing there.
//
// A vote costs one fsync, however slow the disk is, because the candidate waits for it. raft sets the term,
// the term of the vote and the candidate, one at a time, and answers after the last one. Only that one
// writes, all three at once, to the small file, which has each record twice. raft.db follows in the
// background.
//
// So a crash can take a term in which this node has neither voted nor stored an entry (failStop.StoreLogs writes the
// term first). That is safe:
//
//  1. A leader has the votes of a majority, which have its term on their disks. So a leader of an earlier term, which a
//     node with a forgotten term follows again, reaches only a minority, and commits nothing.
//  2. A leader commits nothing before a majority has stored an entry of its own term, and with it the term. Whatever else
//     this node has acknowledged in a forgotten term has committed nothing.
//  3. A candidate asks for votes before its own is on the disk. After a crash it may ask again in the same term, and
//     raft grants it the same votes without comparing the logs again. Only a leader of an earlier term can have changed
//     its log since. Such a leader keeps every committed entry that the log had.
//
// TestRaftModel breaks each of these rules, and finds two leaders or a lost entry.
type voteStore struct {
	path string                // of raft.db
	db   *raftboltdb.BoltStore // nil before settle
	file *voteFile
	// background runs a write to raft.db. It never calls it before settle.
	background func(write func() error) error

	sound bool // raft.db, before settle

	following sync.WaitGroup // the goroutine that writes raft.db

	mu      sync.Mutex // guards the fields below; held while writing file
	last    numberedBallot
	current ballot // as raft has set it: last, or not written yet
	next    []byte // the record that raft.db has to get
	writing bool   // following runs, or has failed
}

var _ raft.StableStore = (*voteStore)(nil)

// openVotes reads both files, and refuses them if the last ballot may be lost. It changes neither: see settle.
func openVotes(dir string, identity datadir.Record) (*voteStore, error) {
	v := &voteStore{path: filepath.Join(dir, datadir.StoreFile)}
	if _, err := os.Lstat(v.path); errors.Is(err, fs.ErrNotExist) && identity.InUse() {
		return nil, errMissing(datadir.StoreFile)
	}
	var err error
	if v.file, err = openVoteFile(dir, identity); err == nil {
		var stored numberedBallot
		if stored, v.sound, err = readBolt(v.path, v.file.mark); err == nil {
			v.last, err = latestBallot(stored, v.sound, v.file.last, v.file.whole)
			v.current = v.last.ballot
		}
		if err != nil {
			_ = v.Close()
		}
	}
	if errors.Is(err, errDamagedVote) {
		err = fmt.Errorf("%s: %w (%s)", datadir.VoteFile, err, failure.AdviceDamaged)
	}
	return v, err
}

// latestBallot chooses between raft.db and the vote file, which is written first, and so is newer after some crashes.
func latestBallot(bolt numberedBallot, sound bool, file numberedBallot, whole bool) (numberedBallot, error) {
	switch {
	case sound && bolt.number > file.number: // the newest pair of the vote file is damaged
		return bolt, nil
	case !sound && !whole:
		return file, fmt.Errorf("%w, and so is %s", errDamagedVote, datadir.StoreFile)
	case sound && bolt.number == file.number && bolt != file:
		return file, fmt.Errorf("%w: it has %+v, and %s %+v", errDamagedVote, file.ballot, datadir.StoreFile, bolt.ballot)
	default:
		return file, nil
	}
}

// checkTerm refuses a term that is lower than that of an entry or a snapshot: raft raises the term
// first, so the term was lost, and with it perhaps a vote.
func (v *voteStore) checkTerm(log *raftlog.Log, snapshots []*raft.SnapshotMeta) error {
	var entry raft.Log
	if last, _ := log.LastIndex(); last > 0 {
		if err := log.GetLog(last, &entry); err != nil {
			return err
		}
	}
	written := entry.Term
	if len(snapshots) > 0 {
		written = max(written, snapshots[0].Term)
	}
	if v.last.term < written {
		return fmt.Errorf("%w: the term is %d, and the log has reached term %d (%s)", errDamagedVote,
			v.last.term, written, failure.AdviceDamaged)
	}
	return nil
}

// settle makes both files whole and equal, and opens raft.db for writing.
func (v *voteStore) settle() error {
	record, err := encodeBallot(v.last, v.file.mark)
	if err != nil {
		return err
	}
	if !v.file.whole || v.file.last != v.last {
		if err := v.file.write(v.last, record); err != nil {
			return err
		}
	}
	v.db, err = renewBolt(v.path, record)
	if errors.Is(err, syscall.ENOSPC) && v.sound { // the old file has room within
		if v.db, err = openBolt(v.path, false); err == nil {
			err = v.db.Set([]byte(keyBallot), record)
		}
	}
	return err
}

// change changes the ballot in memory.
func (v *voteStore) change(by func(*ballot)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	by(&v.current)
}

// save writes what has changed. After nil it survives a power failure; after an error it may.
func (v *voteStore) save() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.current == v.last.ballot {
		return nil
	}
	next := numberedBallot{v.current, v.last.number + 1}
	record, err := encodeBallot(next, v.file.mark)
	if err != nil {
		return err
	}
	if err := v.file.write(next, record); err != nil {
		return err
	}
	v.last, v.next = next, record
	if !v.writing {
		v.writing = true
		v.following.Go(v.writeBolt)
	}
	return nil
}

// hasSaved reports whether a term is on the disk, or a later one.
func (v *voteStore) hasSaved(term uint64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.last.term >= term
}

// writeBolt writes the newest record to raft.db, until there is no newer one. After an error the storage has stopped, and it writes nothing more.
func (v *voteStore) writeBolt() {
	for {
		v.mu.Lock()
		record := v.next
		v.next, v.writing = nil, record != nil
		v.mu.Unlock()
		if record == nil || v.background(func() error { return v.db.Set([]byte(keyBallot), record) }) != nil {
			return
		}
	}
}

func (v *voteStore) read() ballot {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.current
}

// raft's own settings.
const (
	keyTerm     = "CurrentTerm"
	keyVoteTerm = "LastVoteTerm"
	keyVoteFor  = "LastVoteCand"
)

func errUnknownKey(key []byte) error { return fmt.Errorf("raft has no setting %q", key) }

func (v *voteStore) Set(key, value []byte) error {
	if string(key) != keyVoteFor {
		return errUnknownKey(key)
	}
	v.change(func(b *ballot) { b.candidate = string(value) })
	//fault:vote-not-persisted return
	return v.save()
}

func (v *voteStore) Get(key []byte) ([]byte, error) {
	if string(key) != keyVoteFor {
		return nil, errUnknownKey(key)
	}
	if b := v.read(); b.candidate != "" {
		return []byte(b.candidate), nil
	}
	return nil, nil // raft takes anything else for a vote
}

// SetUint64 implements raft.StableStore. It changes the value in memory: see voteStore.
func (v *voteStore) SetUint64(key []byte, value uint64) error {
	switch string(key) {
	case keyTerm:
		v.change(func(b *ballot) { b.term = value })
	case keyVoteTerm:
		v.change(func(b *ballot) { b.voteTerm, b.candidate = value, "" }) // the candidate follows
	default:
		return errUnknownKey(key)
	}
	return nil
}

func (v *voteStore) GetUint64(key []byte) (uint64, error) {
	switch b := v.read(); string(key) {
	case keyTerm:
		return b.term, nil
	case keyVoteTerm:
		return b.voteTerm, nil
	default:
		return 0, errUnknownKey(key)
	}
}

// Close closes the files that are open.
func (v *voteStore) Close() (err error) {
	v.following.Wait()
	if v.db != nil {
		err = v.db.Close()
	}
	if v.file != nil {
		err = errors.Join(err, v.file.handle.Close())
	}
	return err
}
