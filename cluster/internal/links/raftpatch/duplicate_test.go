package raftpatch

import (
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// sendSnapshot sends b a snapshot up to index. The channel receives the response.
func sendSnapshot(from, b *Transport, index uint64) <-chan raft.InstallSnapshotResponse {
	answered := make(chan raft.InstallSnapshotResponse, 1)
	q := snapshotOf("a", 7)
	q.LastLogIndex, q.LastLogTerm = index, 7
	go func() {
		var a raft.InstallSnapshotResponse
		if from.InstallSnapshot(testAddress("b").Server(), b.LocalAddr(), q, &a, strings.NewReader(content)) == nil {
			answered <- a
		}
	}()
	return answered
}

// A duplicate of a snapshot that the node has is acknowledged but not installed. The stream remains
// usable.
func TestDuplicateSnapshot(t *testing.T) {
	two := newTransports(t, "a", "b")
	a, b := two[0], two[1]
	diskOf(b).hasEntry = func(index, term uint64) bool { return index <= 5 && term == 7 }
	select {
	case got := <-sendSnapshot(a, b, 5):
		if !got.Success || got.Term != 7 {
			t.Errorf("got %+v; want success in term 7", got)
		}
	case <-b.Consumer():
		t.Fatal("raft gets it again")
	}
	answered := sendSnapshot(a, b, 6)
	rpc := <-b.Consumer()
	if q := rpc.Command.(*raft.InstallSnapshotRequest); q.LastLogIndex != 6 {
		t.Errorf("raft gets the snapshot up to %d", q.LastLogIndex)
	}
	_, _ = io.Copy(io.Discard, rpc.Reader)
	rpc.Respond(&raft.InstallSnapshotResponse{Term: 7, Success: true}, nil)
	if got := <-answered; !got.Success {
		t.Errorf("got %+v; want success", got)
	}
}

// Requests that wait for a snapshot are forwarded in arrival order, even if some of them are
// snapshots too.
func TestRequestsKeepTheirOrder(t *testing.T) {
	incoming := make(chan raft.RPC)
	b := &Transport{
		layer: newStreamLayer(Options{Storage: new(testStorage)}), incoming: incoming,
		requests: make(chan raft.RPC),
	}
	defer b.layer.Close()
	go b.dispatch()
	arrive := func(index uint64) {
		q := snapshotOf("a", 7)
		q.LastLogIndex = index
		incoming <- raft.RPC{Command: q, RespChan: make(chan raft.RPCResponse, 1)} // it was taken when this returns
	}
	arrive(1)
	var got []uint64
	for next := uint64(2); len(got) < 9; {
		rpc := <-b.Consumer()
		got = append(got, rpc.Command.(*raft.InstallSnapshotRequest).LastLogIndex)
		for ; next <= min(9, uint64(len(got))*3); next++ {
			arrive(next)
		}
		rpc.Respond(&raft.InstallSnapshotResponse{}, nil)
	}
	if !slices.IsSorted(got) {
		t.Errorf("raft gets them in the order %d", got)
	}
}

// A snapshot arrives while Raft is still writing the entries that it covers. It is not installed,
// because Raft would lose the entries after it.
func TestSnapshotOfWhatIsBeingWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var written atomic.Uint64
		incoming := make(chan raft.RPC)
		b := &Transport{incoming: incoming, requests: make(chan raft.RPC), layer: newStreamLayer(Options{
			Storage: &testStorage{hasEntry: func(index, _ uint64) bool { return index <= written.Load() }},
		})}
		defer b.layer.Close()
		go b.dispatch()
		incoming <- raft.RPC{
			Command: &raft.AppendEntriesRequest{Term: 7, PrevLogEntry: 4, PrevLogTerm: 7, Entries: entriesFrom(5, 6)},
		}
		<-b.Consumer()
		snapshot := snapshotOf("a", 7)
		snapshot.LastLogIndex = 5
		responded := make(chan raft.RPCResponse, 1)
		incoming <- raft.RPC{Command: snapshot, Reader: io.MultiReader(), RespChan: responded}
		synctest.Wait()
		written.Store(6)
		for {
			select {
			case rpc := <-b.Consumer():
				if rpc.Command != nil {
					t.Fatalf("raft gets a %T", rpc.Command)
				}
			case <-responded:
				return
			}
		}
	})
}
