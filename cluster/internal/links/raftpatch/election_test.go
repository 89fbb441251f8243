package raftpatch

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
)

// Elections among three or five voters, one step per call. Raft's election timeout is checked after
// each step.
//
//fault:candidate-awaits-silent-leader
func TestElectionTimeout(t *testing.T) {
	const normal, most = time.Second, 20 * time.Second
	var timeout time.Duration
	e := newElections(normal, most, func(d time.Duration) { timeout = d })
	timeout = normal
	vote := func(term uint64) *raft.RequestVoteRequest { return &raft.RequestVoteRequest{Term: term} }
	is := func(what string, want time.Duration) {
		t.Helper()
		if timeout != want {
			t.Errorf("%s: %v, want %v", what, timeout, want)
		}
	}
	e.settled.Store(true)
	e.preVoteGranted("a", 9) // long ago
	for range 9 {            // no node is reachable
		e.prepare("a")
		is("no pre-vote", normal)
	}
	e.preVoteGranted("b", 9)
	e.ask("a", vote(9), 1) // it did not respond before
	is("only a vote of a lost node is missing", normal)
	e.ask("b", vote(9), 1)
	is("a voter writes its vote", most)
	if !e.awaits("b") || e.awaits("d") {
		t.Error("who is awaited")
	}
	e.voteReturned("b", vote(9), false)
	is("it was refused", normal)
	if e.awaits("b") {
		t.Error("b has answered")
	}
	for i, want := range []time.Duration{2, 4, 4} {
		term := uint64(10 + i)
		e.prepare("a")
		e.preVoteGranted("b", term)
		e.ask("b", vote(term), 1)
		e.voteReturned("b", vote(term), false)
		is("lost again", want*normal)
	}
	e.settle()
	is("there is a leader", normal)
	e.prepare("a")
	is("after there was a leader", normal)

	for _, id := range []raft.ServerID{"b", "c", "d"} {
		e.preVoteGranted(id, 20)
		e.ask(id, vote(20), 2)
	}
	is("of five, two are enough", most)
	e.voteReturned("b", vote(20), false)
	e.voteReturned("c", vote(20), true)
	is("one has voted, and one writes", most)
	e.voteReturned("d", vote(20), false)
	is("too few are left", normal)

	e.settle()
	immediate := &raft.RequestVoteRequest{Term: 21, LeadershipTransfer: true}
	e.skipPreVote(21, "a", "b") // a transfer that Raft was too busy to accept
	e.skipPreVote(21, "b")
	e.ask("a", immediate, 1)
	e.ask("b", immediate, 1)
	is("b has confirmed that leader a is silent", most)
	e.voteReturned("b", immediate, false)
	is("only the silent leader's vote is missing", normal)
	e.settled.Store(true)
	e.written.Store(int64(3 * time.Second))
	e.prepare("a")
	is("this node's disk is slow", 6*time.Second)
	e.preVoteGranted("b", 22)
	e.preVoteGranted("c", 22)
	e.ask("b", vote(22), 1)
	e.ask("c", vote(22), 1)
	e.voteReturned("b", vote(22), true)
	e.settle()
	is("this node leads, and may transfer the leadership", normal)
	e.voteReturned("c", vote(22), false)
	is("the last vote arrives when the election is over", normal)
	e.prepare("a")
	is("it campaigns again", 6*time.Second)
	e.settle()
	is("another node leads", normal)
}

// While Raft writes entries to a slow disk, the leader gets responses to its heartbeats. All other
// requests wait, in order.
func TestHeartbeatsWhileEntriesAreWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		three := newTransports(t, "a", "b", "c")
		a, b, c := three[0], three[1], three[2]
		b.layer.HeartbeatTimeout = 40 * time.Millisecond
		entries := heartbeatOf("a", 7)
		entries.Entries = []*raft.Log{{Index: 1, Term: 7}}
		stored := heartbeat(a, b, entries)
		write := <-b.Consumer() // and writes
		for range 3 {
			if got := <-heartbeat(a, b, heartbeatOf("a", 7)); got.Term != 7 || got.Success {
				t.Errorf("got %+v; want the response of a busy member in term 7", got)
			}
		}
		other := heartbeat(c, b, heartbeatOf("c", 8))
		time.Sleep(3 * b.layer.HeartbeatTimeout)
		if got := <-heartbeat(a, b, heartbeatOf("a", 7)); got.Term != 7 || got.Success {
			t.Errorf("while another request waits: %+v", got)
		}
		write.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil)
		if got := <-stored; !got.Success {
			t.Errorf("got %+v; want success", got)
		}
		rpc := <-b.Consumer()
		if q := rpc.Command.(*raft.AppendEntriesRequest); q.Term != 8 {
			t.Errorf("raft gets term %d", q.Term)
		}
		rpc.Respond(&raft.AppendEntriesResponse{Term: 8, Success: true}, nil)
		if got := <-other; !got.Success {
			t.Errorf("got %+v; want success", got)
		}
		confirmed := heartbeat(a, b, heartbeatOf("a", 8))
		select {
		case rpc := <-b.Consumer(): // Raft is idle, and responds itself
			rpc.Respond(&raft.AppendEntriesResponse{Term: 8, Success: true}, nil)
		case <-time.After(clustertest.Timeout):
			t.Fatal("raft gets no heartbeat")
		}
		if got := <-confirmed; !got.Success {
			t.Errorf("got %+v; want success", got)
		}
	})
}
