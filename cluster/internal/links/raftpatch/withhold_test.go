package raftpatch

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// Only members that remain voters receive an uncommitted membership change, however Raft sends it.
func TestLostVoteIsWithheld(t *testing.T) {
	two := newTransports(t, "a", "b")
	a, b := two[0], two[1]
	received := make(chan uint64, 9)
	go func() {
		for {
			select {
			case rpc := <-b.Consumer():
				received <- rpc.Command.(*raft.AppendEntriesRequest).LeaderCommitIndex
				rpc.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil)
			case <-t.Context().Done():
				return
			}
		}
	}()
	to := testAddress("b").Server()
	member := func(id raft.ServerID, s raft.ServerSuffrage) raft.Server {
		return raft.Server{ID: id, Address: "x", Suffrage: s}
	}
	for _, c := range []struct {
		what      string
		servers   []raft.Server
		committed uint64
		voter     bool // by a later entry
		sent      bool
	}{
		{"it is removed", []raft.Server{member("a", raft.Voter)}, 8, false, false},
		{"it loses its vote", []raft.Server{member("a", raft.Voter), member(to, raft.Nonvoter)}, 8, false, false},
		{"that is committed", []raft.Server{member("a", raft.Voter), member(to, raft.Nonvoter)}, 9, false, true},
		{"another one loses its vote", []raft.Server{member(to, raft.Voter), member("c", raft.Nonvoter)}, 8, false, true},
		{"it has its vote back, and all entries are of an earlier term", []raft.Server{member("a", raft.Voter)}, 8,
			true, true},
	} {
		setMembers(t, a)
		if c.voter {
			setMembers(t, a, member(to, raft.Voter))
		}
		q, written := heartbeatOf("a", 7), uint64(7)
		if c.voter {
			written = 6
		}
		q.PrevLogEntry, q.LeaderCommitIndex = 7, c.committed
		q.Entries = []*raft.Log{
			{Index: 8, Term: written, Type: raft.LogCommand},
			{
				Index: 9, Term: written, Type: raft.LogConfiguration,
				Data: raft.EncodeConfiguration(raft.Configuration{Servers: c.servers}),
			},
		}
		single := a.AppendEntries(to, b.LocalAddr(), q, new(raft.AppendEntriesResponse))
		p, err := a.AppendEntriesPipeline(to, b.LocalAddr())
		require.NoError(t, err)
		future, piped := p.AppendEntries(q, new(raft.AppendEntriesResponse))
		if c.sent {
			if err := errors.Join(single, piped, future.Error()); err != nil {
				t.Fatalf("%s: got %v; want no error", c.what, err)
			}
			<-received
			<-received
		} else {
			setMembers(t, a, member(to, raft.Voter))
			if !a.withholds(to, q) {
				t.Errorf("%s: it is sent before the leader's configuration has that", c.what)
			} else if !errors.Is(single, errWithheld) || !errors.Is(piped, errWithheld) || len(received) > 0 {
				t.Errorf("%s: got %v, %v, and %d sent; want errWithheld twice, and none",
					c.what, single, piped, len(received))
			}
		}
		p.Close()
	}
}
