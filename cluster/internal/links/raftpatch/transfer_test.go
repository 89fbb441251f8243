package raftpatch

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// A successor is asked to campaign only if it has the whole log, and only once per transfer.
func TestAbdicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		id, at := testAddress("b").Server(), b.LocalAddr()
		a.Hurry(id)
		for _, lacking := range []uint64{1, 0} {
			a.layer.LastIndex = func() uint64 { return lacking }
			go a.Abdicate(id, at)
			synctest.Wait()
			told := false
			select {
			case rpc := <-b.Consumer():
				rpc.Respond(&raft.TimeoutNowResponse{}, nil)
				told = true
			default:
			}
			if told != (lacking == 0) {
				t.Fatalf("lacking %d entries, told: %t", lacking, told)
			}
		}
		// A second request would fail, since b accepts none.
		require.NoError(t, a.TimeoutNow(id, at, &raft.TimeoutNowRequest{}, new(raft.TimeoutNowResponse)))
	})
}

// Raft's own request shares the outcome of Abdicate's, even if that is still in flight.
func TestFailedAbdicateFailsTheTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		id, at := testAddress("b").Server(), b.LocalAddr()
		a.Hurry(id)
		go a.Abdicate(id, at)
		rpc := <-b.Consumer()
		go func() {
			synctest.Wait()
			rpc.Respond(&raft.TimeoutNowResponse{}, errors.New("refused"))
		}()
		for _, when := range []string{"during", "after"} {
			if a.TimeoutNow(id, at, &raft.TimeoutNowRequest{}, new(raft.TimeoutNowResponse)) == nil {
				t.Errorf("success %s the failed request", when)
			}
		}
	})
}

// Only acknowledgments from the current term count, in whatever order they arrive.
func TestStored(t *testing.T) {
	a := newTransports(t, "a")[0]
	a.layer.Leader = func() (uint64, raft.ServerID, raft.ServerAddress) { return 4, "", "" }
	for _, c := range []struct{ term, last, want uint64 }{{3, 9, 0}, {4, 7, 7}, {4, 6, 7}, {3, 9, 7}, {4, 8, 8}} {
		q := &raft.AppendEntriesRequest{Term: c.term, Entries: entriesFrom(c.last, c.last)}
		a.layer.update("b", func(member *followerState) { member.recordStored(q) })
		if got := a.Stored("b"); got != c.want {
			t.Errorf("after entry %d in term %d: got %d; want %d", c.last, c.term, got, c.want)
		}
	}
}
