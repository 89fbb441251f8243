package rafttransport

import (
	"sync"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/wait"
)

// learned is an entry that the leader has called committed on another stream.
type learned struct {
	mu          sync.Mutex // guards the fields below
	index, term uint64
	news        chan struct{} // capacity 1
}

// Learn has raft know that the entry with this index and term is committed, as soon as this node has it. It does not block.
//
// That is safe whoever leads by now, and whatever this node has beyond it: two logs with the same entry are the same up to it (Log Matching),
// and boundCommit lets raft take no later one for committed.
func (t *Transport) Learn(index, term uint64) {
	l := &t.learned
	l.mu.Lock()
	latest := index >= l.index // raft may not have taken the same news before
	if latest {
		l.index, l.term = index, term
	}
	l.mu.Unlock()
	if latest {
		wait.Wake(l.news)
	}
}

func (l *learned) latest() (index, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index, l.term
}

// learnFrom is for entries that arrive after the news that one of them is committed.
func (l *learned) learnFrom(q *raft.AppendEntriesRequest) {
	if n := len(q.Entries); n > 0 {
		index, term := l.latest()
		if first := q.Entries[0].Index; index >= first && index-first < uint64(n) && q.Entries[index-first].Term == term {
			q.LeaderCommitIndex = max(q.LeaderCommitIndex, index)
		}
	}
}

// tellRaft tells raft of an entry that is here already, as its leader does when there is nothing to append. Only dispatch calls it.
func (t *Transport) tellRaft() {
	index, term := t.learned.latest()
	if index <= t.layer.CommitIndex() {
		return
	}
	tell := func(q raft.AppendEntriesRequest) bool {
		now, id, at := t.layer.Leader() // the last thing: whoever campaigns knows none
		if id == "" || id == t.layer.Self.Server() {
			return false
		}
		q.RPCHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(at)}
		q.Term = now
		return t.forward(raft.RPC{RespChan: make(chan raft.RPCResponse, 1), Command: &q})
	}
	here := t.layer.HasEntry(index, term)
	if !here && t.writing {
		t.writing = !tell(raft.AppendEntriesRequest{}) // raft takes a heartbeat when it has written
		here = t.layer.HasEntry(index, term)
	}
	if here {
		tell(raft.AppendEntriesRequest{PrevLogEntry: index, PrevLogTerm: term, LeaderCommitIndex: index})
	}
}
