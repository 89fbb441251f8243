package raftpatch

import (
	"sync"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/wait"
)

// learned is an entry that the leader has reported as committed on another stream.
type learned struct {
	mu          sync.Mutex // guards the fields below
	index, term uint64
	notify      chan struct{} // capacity 1
}

// Learn tells Raft that the entry with this index and term is committed, as soon as this node has
// it. It does not block.
//
// This is safe regardless of which node now leads and what follows the entry in this node's log:
// two logs that share an entry are identical up to it (Log Matching), and boundCommit keeps Raft
// from committing any later entry.
func (t *Transport) Learn(index, term uint64) {
	l := &t.learned
	l.mu.Lock()
	latest := index >= l.index // Raft might have missed an earlier notification for this index
	if latest {
		l.index, l.term = index, term
	}
	l.mu.Unlock()
	if latest {
		wait.Wake(l.notify)
	}
}

func (l *learned) latest() (index, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index, l.term
}

// learnFrom handles entries that arrive after the notification that one of them is committed.
func (l *learned) learnFrom(q *raft.AppendEntriesRequest) {
	if n := len(q.Entries); n > 0 {
		index, term := l.latest()
		if first := q.Entries[0].Index; index >= first && index-first < uint64(n) && q.Entries[index-first].Term == term {
			q.LeaderCommitIndex = max(q.LeaderCommitIndex, index)
		}
	}
}

// notifyRaft tells Raft that an entry already in the log is committed, as an idle leader would.
// Only dispatch calls it.
func (t *Transport) notifyRaft() {
	index, term := t.learned.latest()
	if index <= t.layer.CommitIndex() {
		return
	}
	tell := func(q raft.AppendEntriesRequest) bool {
		now, id, at := t.layer.Leader() // read last: a candidate knows no leader
		if id == "" || id == t.layer.Self.Server() {
			return false
		}
		q.RPCHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(at)}
		q.Term = now
		return t.forward(raft.RPC{RespChan: make(chan raft.RPCResponse, 1), Command: &q})
	}
	here := t.layer.Storage.HasEntry(index, term)
	if !here && t.writing {
		t.writing = !tell(raft.AppendEntriesRequest{}) // Raft accepts a heartbeat once it has written
		here = t.layer.Storage.HasEntry(index, term)
	}
	if here {
		tell(raft.AppendEntriesRequest{PrevLogEntry: index, PrevLogTerm: term, LeaderCommitIndex: index})
	}
}
