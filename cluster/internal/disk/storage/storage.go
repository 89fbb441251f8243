// Package storage implements Raft's durable state: the log (package raftlog or boltlog), the
// current term and vote (a fixed-size file, mirrored in bbolt), and snapshots.
//
// Nothing is acknowledged after a write has failed or hung ([failStop]). [voteStore], [asyncSync]
// and [privateSnapshots] each have their own safety argument.
package storage

import (
	"cmp"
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
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

const (
	// snapshotsKept covers the newest snapshot, and a fallback in case it is corrupt.
	snapshotsKept = 2
	// A leader's write can take writeTimeoutHeartbeats heartbeat timeouts, and at least
	// writeTimeoutMin, before another node should lead. A busy disk is not a broken one, however
	// short the heartbeat timeout.
	writeTimeoutHeartbeats = 3
	writeTimeoutMin        = time.Second
	// After hangFactor write timeouts (6.3 s by default) the disk is considered hung, and the
	// storage stops. If the leader changes in the meantime, this node does not learn of it, and its
	// clients must fail over before their TTL expires. The margin lets the disks of all nodes pause
	// for a few seconds, as during a hypervisor snapshot.
	hangFactor = 3
	// boltLockWait is short because this process has already locked the data directory. If the
	// bbolt file is in use, something else opened it, and waiting does not help.
	boltLockWait = time.Second
)

// Storage holds Raft's log, term, vote and snapshots. The first write that fails or hangs stops it
// permanently; see failStop.
type Storage struct {
	failStop *failStop // the log, term and vote
	snaps    raft.SnapshotStore
	space    *space
	votes    *voteStore
	log      logStore
	started  atomic.Pointer[raft.Raft]

	stopReclaiming func()

	reloads sync.Mutex // serializes changes to Raft's settings

	snapshotted atomic.Uint64 // see SnapshotIndex
}

// Options configure Open.
type Options struct {
	// Log is the kind of log to create, and the only kind that Open accepts.
	Log LogKind
	// WriteTimeout is how long a leader's write can take before another node should lead. The
	// function WriteTimeout computes the usual value.
	WriteTimeout time.Duration
	// Fail is called once, from any goroutine, when the storage fails. From then on
	// every read and write returns an error.
	Fail func(error)
	// CheckDir returns an error if the directory's path no longer leads to it. The storage then
	// fails instead of using that path. It may be nil.
	CheckDir func() error
	// OnStored is called by Raft's main loop after each log write, which might not be fsynced yet.
	// It may be nil.
	OnStored func()
	Logger   *slog.Logger
}

// WriteTimeout returns the write timeout for a heartbeat timeout.
func WriteTimeout(heartbeat time.Duration) time.Duration {
	return max(writeTimeoutMin, writeTimeoutHeartbeats*heartbeat)
}

// HangTimeout returns how long a write can take before the disk is considered hung.
func HangTimeout(writeTimeout time.Duration) time.Duration { return hangFactor * writeTimeout }

// Open opens the storage in dir, which datadir.Open must have locked. It rejects storage that is
// incomplete or belongs to another data directory: a node that has forgotten what it acknowledged
// could make the cluster lose it.
func Open(dir string, o Options) (*Storage, error) {
	identity, err := datadir.ReadIdentity(dir)
	if err != nil {
		return nil, err
	}
	s := &Storage{space: &space{dir: dir, crowding: make(chan struct{}, 1)}, stopReclaiming: func() {}}
	s.failStop = &failStop{role: s.role, writeTimeout: o.WriteTimeout, onFail: o.Fail, guard: o.CheckDir,
		onStored: func(err error) {
			s.space.stored(err)
			if o.OnStored != nil {
				o.OnStored()
			}
		}}
	err = s.failStop.withRecover("open", func() error {
		if err := s.failStop.checkDir(); err != nil {
			return err
		}
		if s.log, err = openLog(dir, identity, o.Log); err != nil {
			return err
		}
		s.log.Watch(s.failStop.progress)
		if segmented, ok := s.log.(*raftlog.Log); ok { // the other kind has one file, which stays open
			segmented.Guard(o.CheckDir)
		}
		if s.votes, err = openVotes(dir, identity); err != nil {
			return err
		}
		s.votes.mirror.guard = func(write func() error) error {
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
		if err := s.votes.repair(); err != nil {
			return err
		}
		if last, _ := s.log.LastIndex(); last == 0 && len(list) == 0 && len(identity.InitialMembers) > 0 {
			// This node might have crashed while bootstrapping a cluster. Raft writes the term
			// before the first entry, and with a term but no entry it would refuse to bootstrap
			// again. No vote can have been cast in that term, because the node was not yet in any
			// configuration.
			if err := errors.Join(s.votes.SetUint64([]byte(keyTerm), 0), s.votes.save()); err != nil {
				return err
			}
		}
		s.failStop.log = s.log
		s.failStop.votes = s.votes
		s.failStop.terms = s.votes
		return reconcileLog(s.log, s.snaps, list)
	})
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("cluster: data directory %s: %w", dir, err)
	}
	if paged, ok := s.log.(pagedLog); ok {
		s.space.paged = paged
		_, _, _ = s.space.measure(s.snaps) // CheckSpace will report an error
		s.stopReclaiming = startReclaiming(paged, s.failStop, s.space)
	}
	return s, nil
}

// CheckSpace measures free disk space and maintains the reserve. Call it about once a second, from
// one goroutine. It does neither while Options.CheckDir fails.
func (s *Storage) CheckSpace() (Space, error) {
	if s.failStop.checkDir() != nil {
		return s.Space(), nil // the node keeps running, so that an operator can still save a backup
	}
	return s.space.check(s.snaps)
}

// Space returns the last result of CheckSpace, updated by any appends since.
func (s *Storage) Space() Space { return s.space.read() }

// StartRaft calls raft.NewRaft on this storage. Raft panics on corrupt data; StartRaft returns an
// error instead.
func (s *Storage) StartRaft(o RaftOptions, machine raft.FSM, trans orderedTransport) (r *raft.Raft, err error) {
	s.failStop.onWrite, s.failStop.onAppend = o.OnWrite, o.OnAppend // only Raft appends to the log
	err = s.failStop.withRecover("start", func() (err error) {
		log := logView{s.failStop, s.log.MakeRoom, s.SnapshotIndex}
		r, err = raft.NewRaft(o.config(), storedFSM{machine, &s.failStop.unsynced}, log, s.failStop, s.snaps, trans)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cluster: raft: %w", errors.Join(err, s.checkSnapshots()))
	}
	s.started.Store(r)
	return r, nil
}

// Stalled reports whether a write is so slow that this node should not lead. The write might still
// succeed.
func (s *Storage) Stalled() bool { return s.failStop.stalled() }

// Writing reports whether a write is in progress. If it hangs, the storage fails.
func (s *Storage) Writing() bool { return s.failStop.writing.Load() > 0 }

// WritingFor returns how long the log write in progress has taken so far, or 0 if there is none.
func (s *Storage) WritingFor() time.Duration {
	if w := s.failStop.logWatch.Load(); w != nil {
		return time.Since(w.began)
	}
	return 0
}

// role reports whether Raft is running, and whether this node leads.
func (s *Storage) role() (runs, leads bool) {
	r := s.started.Load()
	return r != nil, r != nil && r.State() == raft.Leader
}

// Committed lowers Raft's commit index to exclude entries that are not yet durable on a quorum; see
// asyncSync.
func (s *Storage) Committed(index uint64) uint64 { return s.failStop.unsynced.bound(index) }

// checkSnapshots returns the newest snapshot's error if none of them can be read.
func (s *Storage) checkSnapshots() (err error) {
	list, listed := s.snaps.List()
	if listed != nil {
		return listed
	}
	for _, snapshot := range list {
		failed := checkSnapshot(s.snaps, snapshot.ID)
		if failed == nil {
			return nil
		}
		err = cmp.Or(err, failed)
	}
	return err
}

// SnapshotIndex returns the last index that a local snapshot covers. That entry is committed.
func (s *Storage) SnapshotIndex() uint64 { return s.snapshotted.Load() }

// Entry reads a log entry. It is safe to call from any goroutine, unlike failStop.GetLog, which can
// exit its caller.
func (s *Storage) Entry(index uint64, entry *raft.Log) error {
	if s.failStop.latest.get(index, entry) {
		return nil
	}
	return s.failStop.readEntry(index, entry)
}

// HasEntry reports whether the storage has the committed entry with this index and term, in the log
// or in a snapshot.
func (s *Storage) HasEntry(index, term uint64) bool {
	var entry raft.Log
	err := s.failStop.readEntry(index, &entry)
	if errors.Is(err, raft.ErrLogNotFound) {
		return index <= s.SnapshotIndex()
	}
	return err == nil && entry.Term == term
}

// An orderedTransport routes heartbeats through Raft's main loop. Raft's own transport has a fast
// path that bypasses the loop, and must not be used.
type orderedTransport interface {
	raft.Transport
	Ordered()
}

// Close closes the files. If a write is hung it leaves them open, because closing would hang too,
// and the process is about to exit anyway.
func (s *Storage) Close() error {
	s.failStop.unsynced.await(math.MaxUint64)
	s.stopReclaiming()
	if s.failStop.writeHangs() {
		return fmt.Errorf("%w: files left open because a write is hung", failure.ErrStorage)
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
