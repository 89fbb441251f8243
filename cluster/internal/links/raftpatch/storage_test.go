package raftpatch

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/storage"
)

// A testStorage is a simulated disk. The zero value is healthy and has no entries.
type testStorage struct {
	entry         func(index uint64, entry *raft.Log) error
	hasEntry      func(index, term uint64) bool
	snapshotIndex uint64
	space         storage.Space
	stalled       atomic.Bool
}

func (s *testStorage) Entry(index uint64, entry *raft.Log) error { return s.entry(index, entry) }
func (s *testStorage) SnapshotIndex() uint64                     { return s.snapshotIndex }
func (s *testStorage) Space() storage.Space                      { return s.space }
func (s *testStorage) Stalled() bool                             { return s.stalled.Load() }
func (s *testStorage) SetElectionTimeout(time.Duration) error    { return nil }

func (s *testStorage) HasEntry(index, term uint64) bool {
	return s.hasEntry != nil && s.hasEntry(index, term)
}

func diskOf(node *Transport) *testStorage { return node.layer.Storage.(*testStorage) }

// setMembers replaces a node's latest configuration.
func setMembers(t *testing.T, node *Transport, servers ...raft.Server) {
	t.Helper()
	node.layer.Members.SetRaft(clustertest.StoppedRaft(t, servers...))
}
