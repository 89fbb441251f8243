// Package storage holds what raft keeps on disk: the log (package raftlog), the current term
// and vote (a file of fixed size, then bbolt), and snapshots.
//
// Invariants: acknowledged writes survive a power cut; after a write has failed or hung,
// nothing more is acknowledged; damaged data is refused, never used.
package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/raftlog"
)

const (
	// snapshotsKept: the newest, and one to fall back on if it is damaged.
	snapshotsKept = 2
	// A leader's write may take writeTimeoutHeartbeats heartbeat timeouts before another node should lead, but never
	// less than writeTimeoutMin: a busy disk is not a broken one, however short the heartbeat timeout.
	writeTimeoutHeartbeats = 3
	writeTimeoutMin        = time.Second
	// hangFactor: after this many times as long, 6.3 s by default, the disk counts as hanging, and
	// the storage stops. If the leader changes meanwhile, this node does not learn of it, and its
	// clients have to use another one before their TTL ends. So the disks of all nodes can pause
	// for some seconds, as while a hypervisor takes a snapshot.
	hangFactor = 3
	// boltLockWait is short: this process has already locked the data directory, so a bbolt
	// file that is in use was opened by something else, and waiting does not help.
	boltLockWait = time.Second
)

// Storage is raft's log, its term and vote, and its snapshots. The first write that fails or
// hangs stops it for good: see failStop.
type Storage struct {
	failStop *failStop // the log, and term and vote
	snaps    raft.SnapshotStore
	space    *space
	votes    *voteStore
	log      *raftlog.Log
	started  atomic.Pointer[raft.Raft]

	reloads sync.Mutex // held while raft's configuration is changed

	snapshotted atomic.Uint64 // see SnapshotIndex
}

// Options configure Open.
type Options struct {
	// WriteTimeout is how long one write of a leader may take before another node should lead.
	// The function WriteTimeout has the usual value.
	WriteTimeout time.Duration
	// Fail is called once, from any goroutine, when the storage fails. From then on
	// every read and write returns an error.
	Fail func(error)
	// OnWrite is called with the duration of each write to the log, the flush included; may be nil.
	OnWrite func(time.Duration)
	// OnStored is called by raft's main loop after each write to the log, which is perhaps not flushed yet; may be nil.
	OnStored func()
	Logger   *slog.Logger
}

// WriteTimeout is the write timeout for a heartbeat timeout.
func WriteTimeout(heartbeat time.Duration) time.Duration {
	return max(writeTimeoutMin, writeTimeoutHeartbeats*heartbeat)
}

// HangTimeout is how long one write may take before the disk counts as hanging.
func HangTimeout(writeTimeout time.Duration) time.Duration { return hangFactor * writeTimeout }

// Open opens the storage in dir, which datadir.Open must have locked. It refuses storage that
// belongs to another data directory, or of which a part is missing: a node that has forgotten
// what it acknowledged could make the cluster lose it.
func Open(dir string, o Options) (*Storage, error) {
	identity, err := datadir.ReadIdentity(dir)
	if err != nil {
		return nil, err
	}
	s := &Storage{space: &space{dir: dir}}
	s.failStop = &failStop{role: s.role, writeTimeout: o.WriteTimeout, onFail: o.Fail, onWrite: o.OnWrite, onStored: func(err error) {
		s.space.stored(err)
		if o.OnStored != nil {
			o.OnStored()
		}
	}}
	err = s.failStop.withRecover("open", func() error {
		if s.log, err = openLog(dir, identity); err != nil {
			return err
		}
		s.log.Watch(s.failStop.progress)
		if s.votes, err = openVotes(dir, identity); err != nil {
			return err
		}
		s.votes.background = func(write func() error) error {
			return s.failStop.writeWithin(boltFsyncs, "write the vote to raft.db", nil, write)
		}
		if s.snaps, err = openSnapshots(dir, identity, o.Logger, s.failStop, s.space, &s.snapshotted); err != nil {
			return err
		}
		list, err := s.snaps.List()
		if err != nil {
			return err
		}
		if err := s.votes.checkTerm(s.log, list); err != nil {
			return err
		}
		if err := s.votes.settle(); err != nil {
			return err
		}
		if last, _ := s.log.LastIndex(); last == 0 && len(list) == 0 && len(identity.InitialMembers) > 0 {
			// This node has perhaps crashed while it bootstrapped a cluster. raft writes the term
			// first and the first entry after it; with a term and no entry it would refuse to
			// bootstrap again. Nobody can have voted in that term: the node was not yet a member of
			// any configuration.
			if err := errors.Join(s.votes.SetUint64([]byte(keyTerm), 0), s.votes.save()); err != nil {
				return err
			}
		}
		s.failStop.log, s.failStop.votes, s.failStop.terms = s.log, s.votes, s.votes
		return reconcileLog(s.log, s.snaps, list)
	})
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("cluster: data directory %s: %w", dir, err)
	}
	return s, nil
}

// CheckSpace looks how much space the disk has, and keeps the reserve. It is to be called every second
// or so, by one goroutine.
func (s *Storage) CheckSpace() (Space, error) { return s.space.check(s.snaps) }

// Space returns what CheckSpace found, and whether the log could be written since.
func (s *Storage) Space() Space { return s.space.read() }

// StartRaft calls raft.NewRaft on this storage. raft panics if it reads damaged data; here
// that is an error.
func (s *Storage) StartRaft(o RaftOptions, machine raft.FSM, trans orderedTransport) (r *raft.Raft, err error) {
	err = s.failStop.withRecover("start", func() (err error) {
		log := logView{s.failStop, s.log.MakeRoom, s.SnapshotIndex}
		r, err = raft.NewRaft(o.config(), storedFSM{machine, &s.failStop.flushing}, log, s.failStop, s.snaps, trans)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cluster: raft: %w", errors.Join(err, s.checkSnapshots()))
	}
	s.started.Store(r)
	return r, nil
}

// Stalled reports whether a write takes so long that this node should not lead. It may still succeed.
func (s *Storage) Stalled() bool { return s.failStop.stalled() }

// Writing reports whether a write is in progress. If it hangs, the storage fails.
func (s *Storage) Writing() bool { return s.failStop.writing.Load() > 0 }

// role tells whether raft runs, and whether it leads.
func (s *Storage) role() (runs, leads bool) {
	r := s.started.Load()
	return r != nil, r != nil && r.State() == raft.Leader
}

// StoredByOthers is called by a leader when a majority has the entries up to an index on its disks
// without this node: see flushing.
func (s *Storage) StoredByOthers(term, index uint64) { s.failStop.flushing.storedByOthers(term, index) }

// Committed returns raft's commit index without the entries that are not stored yet: see flushing.
func (s *Storage) Committed(index uint64) uint64 { return s.failStop.flushing.bound(index) }

// checkSnapshots returns an error if there are snapshots, and all are damaged.
func (s *Storage) checkSnapshots() (err error) {
	list, listed := s.snaps.List()
	if listed != nil {
		return listed
	}
	for _, snapshot := range list {
		if err = checkSnapshot(s.snaps, snapshot.ID); err == nil {
			return nil
		}
	}
	return err
}

// SnapshotIndex is the index of the last entry that a snapshot here has, which was committed.
func (s *Storage) SnapshotIndex() uint64 { return s.snapshotted.Load() }

// Entry reads an entry of the log. Any goroutine may call it, while raft's own reads can end
// theirs: see failStop.GetLog.
func (s *Storage) Entry(index uint64, entry *raft.Log) error {
	if s.failStop.latest.get(index, entry) {
		return nil
	}
	return s.failStop.readEntry(index, entry)
}

// HasEntry reports whether the storage has the committed entry with this index and term, in the log or
// in a snapshot.
func (s *Storage) HasEntry(index, term uint64) bool {
	var entry raft.Log
	err := s.failStop.readEntry(index, &entry)
	if errors.Is(err, raft.ErrLogNotFound) {
		return index <= s.SnapshotIndex()
	}
	return err == nil && entry.Term == term
}

// An orderedTransport passes heartbeats through raft's main loop. raft's own transport has a
// fast path that bypasses the loop; it must not be used.
type orderedTransport interface {
	raft.Transport
	Ordered()
}

// Close closes the files. If a write hangs it leaves them open, because closing would hang
// too, and the process is about to end anyway.
func (s *Storage) Close() error {
	s.failStop.flushing.await(math.MaxUint64)
	if s.failStop.writeHangs() {
		return fmt.Errorf("%w: left open, since a write hangs", failure.ErrStorage)
	}
	return s.failStop.withRecover("close", func() (err error) {
		if s.log != nil {
			err = s.log.Close()
		}
		if s.votes != nil {
			err = errors.Join(err, s.votes.Close())
		}
		return err
	})
}
