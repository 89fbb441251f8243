package storage

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
)

// errDamagedVote means that the stored term or vote is not what this node wrote.
var errDamagedVote = failure.Damaged(errors.New("the term or the vote is damaged"))

// A hardState is what Raft must never forget: the current term and this node's last vote.
type hardState struct {
	term      uint64
	voteTerm  uint64 // term of the last vote
	candidate string // empty if there was no vote in voteTerm
}

// A voteStore is Raft's StableStore. A hard state is durable once it is in the primary, a small
// checksummed file. The mirror, raft.db, gets a copy later, and matters only if the primary turns
// out to be damaged at the next start. A sequence number determines which of the two is newer.
//
// A vote costs one fsync, which matters on a slow disk because the candidate waits for it. Raft
// sets the term, the vote's term and the candidate in turn, and responds after the last. Only that
// last call writes, all three atomically.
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
//     stored twice" in docs/reference/conditions.md.
type voteStore struct {
	primary *voteFile
	mirror  *boltMirror

	mu      sync.Mutex // guards the fields below; held while writing primary
	last    numberedHardState
	current hardState // as set by Raft; equal to last once it is written
}

var _ raft.StableStore = (*voteStore)(nil)

// openVotes reads both files, and fails if the latest hard state might have been lost. It modifies
// neither; see repair.
func openVotes(dir string, identity datadir.Record) (_ *voteStore, err error) {
	defer func() {
		if errors.Is(err, errDamagedVote) {
			err = fmt.Errorf("%s: %w (%s)", datadir.VoteFile, err, failure.AdviceDamaged)
		}
	}()
	v := &voteStore{mirror: &boltMirror{path: filepath.Join(dir, datadir.StoreFile)}}
	if v.primary, err = openVoteFile(dir, identity); err != nil {
		return nil, err
	}
	if err := v.load(); err != nil {
		_ = v.Close()
		return nil, err
	}
	return v, nil
}

func (v *voteStore) load() error {
	mirrored, err := v.mirror.read(v.primary.owner)
	if err != nil {
		return err
	}
	v.last, err = latestHardState(mirrored, v.mirror.valid, v.primary.last, v.primary.complete)
	v.current = v.last.hardState
	return err
}

// latestHardState returns the primary's hard state, unless the mirror proves it stale. An older
// mirror is normal after a crash.
func latestHardState(
	mirror numberedHardState, mirrorValid bool, primary numberedHardState, primaryComplete bool,
) (numberedHardState, error) {
	switch {
	case mirrorValid && mirror.number > primary.number: // the primary's newest pair is corrupt
		return mirror, nil
	case !mirrorValid && !primaryComplete:
		return primary, fmt.Errorf("%w, and so is %s", errDamagedVote, datadir.StoreFile)
	case mirrorValid && mirror.number == primary.number && mirror != primary:
		return primary, fmt.Errorf("%w: it has %+v, and %s %+v", errDamagedVote, primary.hardState, datadir.StoreFile,
			mirror.hardState)
	default:
		return primary, nil
	}
}

// checkTerm rejects a term that is lower than an entry's or a snapshot's. Raft raises the term
// first, so the term was lost, and possibly a vote with it.
func (v *voteStore) checkTerm(log raft.LogStore, snapshots []*raft.SnapshotMeta) error {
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

// repair makes both files complete and identical, and opens the mirror for writing.
func (v *voteStore) repair() error {
	record, err := encodeHardState(v.last, v.primary.owner)
	if err != nil {
		return err
	}
	if !v.primary.complete || v.primary.last != v.last {
		if err := v.primary.write(v.last, record); err != nil {
			return err
		}
	}
	return v.mirror.reset(record)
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
	record, err := encodeHardState(next, v.primary.owner)
	if err != nil {
		return err
	}
	if err := v.primary.write(next, record); err != nil {
		return err
	}
	v.last = next
	v.mirror.enqueue(record)
	return nil
}

// hasSaved reports whether term, or a later one, is durable.
func (v *voteStore) hasSaved(term uint64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.last.term >= term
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

// Close waits for the mirror to catch up, and closes both files.
func (v *voteStore) Close() error { return errors.Join(v.mirror.close(), v.primary.handle.Close()) }
