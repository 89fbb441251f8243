package raftpatch

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

//fault:retry-sends-as-much
func TestRetrySendsLess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		id, log := testAddress("b").Server(), entriesFrom(1, 16)
		for _, e := range log {
			e.Data = make([]byte, budgetMax/16)
		}
		var sizes []int
		for _, responds := range []bool{false, false, true, true, true, true, true} {
			sent := make(chan error)
			go func() {
				q := raft.AppendEntriesRequest{Term: 3, Entries: log}
				sent <- a.AppendEntries(id, b.LocalAddr(), &q, new(raft.AppendEntriesResponse))
			}()
			rpc := <-b.Consumer()
			sizes = append(sizes, len(rpc.Command.(*raft.AppendEntriesRequest).Entries))
			if responds {
				rpc.Respond(&raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
			}
			require.Equal(t, responds, <-sent == nil)
			a.layer.update(id, (*followerState).release) // as a response to a heartbeat would
		}
		assert.Equal(t, []int{16, 4, 1, 2, 4, 8, 16}, sizes)
	})
}
