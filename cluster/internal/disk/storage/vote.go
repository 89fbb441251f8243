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
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

// errDamagedVote means that the stored term or vote is not what this node wrote.
var errDamagedVote = failure.Damaged(errors.New("the term or the vote is damaged"))

// A hardState is what Raft must never forget: the current term and this node's last vote.
type hardState struct {
	term      uint64
	voteTerm  uint64 // term of the last vote
	candidate string // empty if there was no vote in voteTerm
}

// A voteStore is Raft's StableStore. It writes each hard state to a small checksummed file, and
// then to raft.db, a raft-boltdb file. A sequence number determines which of the two is newer.
//
// A vote costs one fsync, which matters on a slow disk because the candidate waits for it. Raft
// sets the term, the vote's term and the candidate in turn, and responds after the last. Only that
// last call writes, all three atomically. raft.db is updated in the background.
//
// # Safety
//
// Invariant: a node votes for at most one candidate in a term, across crashes.
//
// Assumptions:
//
//   - Corruption at one location loses no vote, although bbolt silently rolls back a write whose
//     meta page is corrupt. Enforced by [latestHardState], and the vote file's twin slots.
//   - A crash loses only a term in which this node has neither voted nor stored an entry. That is
//     harmless: a leader's quorum has persisted its term, so an earlier leader that this node might
//     follow again commits nothing. Enforced by [failStop.saveTerm] and [voteStore.Set].
//   - A candidate that crashes before its own vote is durable, and gets the same votes again, still
//     has every committed entry: only a leader of an earlier term can have changed its log.
//     Enforced by [failStop.saveTerm]. TestRaftModel checks this assumption and the previous one.
//   - The two files do not both revert to older contents. Left to the user: "The term and vote are
//     stored twice" in docs/reference/guarantees.md.
type voteStore struct {
	path string                // path of raft.db
	db   *raftboltdb.BoltStore // nil before repair
	file *voteFile
	// background runs a write to raft.db. It is never called before repair.
	background func(write func() error) error

	boltValid bool // whether raft.db was valid before repair

	boltWriter sync.WaitGroup // the goroutine that writes raft.db

	mu      sync.Mutex // guards the fields below; held while writing file
	last    numberedHardState
	current hardState // as set by Raft; equal to last once it is written
	next    []byte    // the record to write to raft.db next
	writing bool      // the raft.db writer is running, or has failed
}

var _ raft.StableStore = (*voteStore)(nil)

// openVotes reads both files, and fails if the latest hard state might have been lost. It modifies
// neither; see repair.
func openVotes(dir string, identity datadir.Record) (*voteStore, error) {
	v := &voteStore{path: filepath.Join(dir, datadir.StoreFile)}
	if _, err := os.Lstat(v.path); errors.Is(err, fs.ErrNotExist) && identity.InUse() {
		return nil, errMissing(datadir.StoreFile)
	}
	var err error
	if v.file, err = openVoteFile(dir, identity); err == nil {
		var stored numberedHardState
		if stored, v.boltValid, err = readBolt(v.path, v.file.owner); err == nil {
			v.last, err = latestHardState(stored, v.boltValid, v.file.last, v.file.complete)
			v.current = v.last.hardState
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

// latestHardState chooses between raft.db and the vote file. The vote file is written first, so it
// can be newer after a crash.
func latestHardState(
	bolt numberedHardState, valid bool, file numberedHardState, whole bool,
) (numberedHardState, error) {
	switch {
	case valid && bolt.number > file.number: // the vote file's newest pair is corrupt
		return bolt, nil
	case !valid && !whole:
		return file, fmt.Errorf("%w, and so is %s", errDamagedVote, datadir.StoreFile)
	case valid && bolt.number == file.number && bolt != file:
		return file, fmt.Errorf("%w: it has %+v, and %s %+v", errDamagedVote, file.hardState, datadir.StoreFile,
			bolt.hardState)
	default:
		return file, nil
	}
}

// checkTerm rejects a term that is lower than an entry's or a snapshot's. Raft raises the term
// first, so the term was lost, and possibly a vote with it.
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

// repair makes both files complete and identical, and opens raft.db for writing.
func (v *voteStore) repair() error {
	record, err := encodeHardState(v.last, v.file.owner)
	if err != nil {
		return err
	}
	if !v.file.complete || v.file.last != v.last {
		if err := v.file.write(v.last, record); err != nil {
			return err
		}
	}
	v.db, err = recreateBolt(v.path, record)
	if errors.Is(err, syscall.ENOSPC) && v.boltValid { // the old file has free pages
		if v.db, err = openBolt(v.path, false); err == nil {
			err = v.db.Set([]byte(keyHardState), record)
		}
	}
	return err
}

// change updates the hard state in memory.
func (v *voteStore) change(by func(*hardState)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	by(&v.current)
}

// save persists the hard state if it has changed. On success it is durable; after an error the
// outcome is unknown.
func (v *voteStore) save() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.current == v.last.hardState {
		return nil
	}
	next := numberedHardState{v.current, v.last.number + 1}
	record, err := encodeHardState(next, v.file.owner)
	if err != nil {
		return err
	}
	if err := v.file.write(next, record); err != nil {
		return err
	}
	v.last, v.next = next, record
	if !v.writing {
		v.writing = true
		v.boltWriter.Go(v.writeBolt)
	}
	return nil
}

// hasSaved reports whether term, or a later one, is durable.
func (v *voteStore) hasSaved(term uint64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.last.term >= term
}

// writeBolt writes the newest record to raft.db until none is pending. After an error the storage
// has stopped, and nothing more is written.
func (v *voteStore) writeBolt() {
	for {
		v.mu.Lock()
		record := v.next
		v.next, v.writing = nil, record != nil
		v.mu.Unlock()
		if record == nil || v.background(func() error { return v.db.Set([]byte(keyHardState), record) }) != nil {
			return
		}
	}
}

func (v *voteStore) read() hardState {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.current
}

// Keys that Raft uses.
const (
	keyTerm     = "CurrentTerm"
	keyVoteTerm = "LastVoteTerm"
	keyVoteFor  = "LastVoteCand"
)

func errUnknownKey(key []byte) error { return fmt.Errorf("unknown Raft key %q", key) }

func (v *voteStore) Set(key, value []byte) error {
	if string(key) != keyVoteFor {
		return errUnknownKey(key)
	}
	v.change(func(b *hardState) { b.candidate = string(value) })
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
	return nil, nil // Raft treats anything else as a vote
}

// SetUint64 implements raft.StableStore. It only updates memory; see voteStore.
func (v *voteStore) SetUint64(key []byte, value uint64) error {
	switch string(key) {
	case keyTerm:
		v.change(func(b *hardState) { b.term = value })
	case keyVoteTerm:
		v.change(func(b *hardState) { b.voteTerm, b.candidate = value, "" }) // Raft sets the candidate next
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

// Close closes any open files.
func (v *voteStore) Close() (err error) {
	v.boltWriter.Wait()
	if v.db != nil {
		err = v.db.Close()
	}
	if v.file != nil {
		err = errors.Join(err, v.file.handle.Close())
	}
	return err
}
