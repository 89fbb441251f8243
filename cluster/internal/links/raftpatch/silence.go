package raftpatch

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A silence is a stopwatch that each request from the leader resets. It runs only while this node
// could hear the next one: not while dispatch waits for Raft, and only briefly while the process is
// paused. Raft's LastContact would blame the leader for both.
type silence struct {
	mu        sync.Mutex // guards the fields below
	term      uint64     // the highest term in which a leader was heard
	counted   time.Duration
	listening time.Time // the start of the interval that is not yet counted; zero while stopped
}

// One interval counts for at most 1/pauseDivisor of a heartbeat timeout. A process that resumes
// thus has time to read what arrived during its pause.
const pauseDivisor = 2

// start is called when dispatch begins to wait for a request.
func (s *silence) start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listening = time.Now()
}

// stop is called when dispatch turns to a peer's request, or with nil to other work.
func (s *silence) stop(request any, timeout time.Duration) {
	var term uint64
	switch q := request.(type) {
	case *raft.AppendEntriesRequest:
		term = q.Term
	case *raft.InstallSnapshotRequest:
		term = q.Term
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if term >= s.term {
		s.term, s.counted = term, 0
	} else {
		s.count(timeout)
	}
	s.listening = time.Time{}
}

// count brings counted up to date. The caller holds mu.
func (s *silence) count(timeout time.Duration) {
	if s.listening.IsZero() {
		return
	}
	now := time.Now()
	s.counted += min(now.Sub(s.listening), timeout/pauseDivisor)
	s.listening = now
}

// Silence returns how long this node has listened in vain for the leader of its current term. That
// is 0 if it has never heard that leader, as during an election or while it leads.
//
// Call it at least twice per heartbeat timeout. A longer interval is taken for a pause.
func (t *Transport) Silence() time.Duration {
	term, _, _ := t.layer.Leader()
	s := &t.silence
	s.mu.Lock()
	defer s.mu.Unlock()
	if term == 0 || term != s.term {
		return 0
	}
	s.count(t.layer.HeartbeatTimeout)
	return s.counted
}
