package storage

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
)

// A lazyStore completes an fsync when the test says so, with the result that the test chooses.
type lazyStore struct {
	*fakeStore
	flushes chan error
	lazy    int // entries written without an fsync
}

func (s *lazyStore) Append(entries []*raft.Log) error {
	s.lazy += len(entries)
	return s.fakeStore.StoreLogs(entries)
}

func (s *lazyStore) Sync() error { return <-s.flushes }

type countingFSM struct {
	noopFSM
	applied int
}

func (m *countingFSM) Apply(*raft.Log) any { m.applied++; return nil }

// While a leader's entries are unsynced, it does not apply them, report them as committed, write
// other entries, change its term or vote. All of that resumes after the fsync, and never if the
// fsync fails.
//
//fault:apply-before-fsync
func TestUnsyncedEntriesDoNotCount(t *testing.T) {
	for _, result := range []error{nil, syscall.EIO} {
		synctest.Test(t, func(t *testing.T) {
			store := &lazyStore{fakeStore: newFakeStore(), flushes: make(chan error)}
			logs, _ := newFailStop(store, time.Hour)
			logs.votes, logs.role = store, func() (runs, leads bool) { return false, true } // a failed term update then returns
			f := &logs.unsynced
			machine := new(countingFSM)
			if err := logs.StoreLogs([]*raft.Log{{Index: 1, Term: 1, Type: raft.LogNoop}}); err != nil || store.lazy != 0 {
				t.Fatal("the first entry of a term is flushed at once:", err, store.lazy)
			}
			if err := logs.StoreLogs(testLogs(2, 3)); err != nil || store.lazy != 2 {
				t.Fatalf("got %v, %v; want 2", err, store.lazy)
			}
			if at := f.bound(3); at != 1 {
				t.Error("others would hear that", at, "is committed")
			}
			fsm := storedFSM{machine, f}
			fsm.Apply(&raft.Log{Index: 1})
			done := make(chan error, 4)
			go func() { err, _ := fsm.Apply(&raft.Log{Index: 2}).(error); done <- err }()
			go func() { done <- logs.StoreLogs([]*raft.Log{{Index: 4, Term: 1, Type: raft.LogConfiguration}}) }()
			go func() { done <- logs.SetUint64([]byte(keyTerm), 2) }()
			go func() { done <- logs.Set([]byte(keyVoteFor), []byte("n2")) }()
			synctest.Wait()
			if last, _ := store.LastIndex(); len(done) > 0 || machine.applied != 1 || last != 3 {
				t.Error("done before the flush:", len(done), machine.applied, last)
			}
			store.flushes <- result
			for range cap(done) {
				if err := <-done; (err != nil) != (result != nil) || err != nil && !errors.Is(err, failure.ErrStorage) {
					t.Errorf("got %v; want ErrStorage if and only if the fsync failed", err)
				}
			}
			if store.lazy != 2 {
				t.Error("a change of the members is not flushed at once")
			}
			if at := f.bound(3); (at == 3) != (result == nil) || (machine.applied == 2) != (result == nil) {
				t.Errorf("after %v: %d is committed, %d applied", result, at, machine.applied)
			}
		})
	}
}

// A hung fsync stops the storage and releases its waiters.
func TestSyncHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &lazyStore{fakeStore: newFakeStore(), flushes: make(chan error)}
		logs, failures := newFailStop(store, time.Second)
		logs.role = leading
		require.NoError(t, logs.StoreLogs(testLogs(1, 1)))
		if err := (storedFSM{new(countingFSM), &logs.unsynced}).Apply(&raft.Log{Index: 1}); err == nil || len(failures) != 1 {
			t.Errorf("got %v, %v; want an error and one failure", err, len(failures))
		}
		assert.ErrorIs(t, logs.StoreLogs(testLogs(2, 2)), failure.ErrStorage)
		store.flushes <- nil
		synctest.Wait()
		if at := logs.unsynced.bound(1); at != 0 {
			t.Error("it counts after it was given up")
		}
	})
}

// Only entries from first on wait for the fsync.
func TestAsyncSyncBoundaries(t *testing.T) {
	var f asyncSync
	f.begin(5)
	if got := f.bound(9); got != 4 {
		t.Errorf("entry %d is committed, want 4", got)
	}
	f.end(syscall.EIO)
	if !f.await(4) || f.await(5) {
		t.Error("after the failure, exactly the entries up to 4 must be synced")
	}
}
