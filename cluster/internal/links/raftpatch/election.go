package raftpatch

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// elections adapts the election timeout to slow disks.
//
// Raft gives a candidate one to two election timeouts (at most 1.4 s by default) to collect votes.
// It then campaigns again in a higher term, and ignores votes from the previous one. But a voter
// must persist each vote first:
//
//	a, b and c are a cluster, and an fsync takes 1.5 s on b. This goes unnoticed, since a and c are
//	a quorum. Then a is lost.
//
// c would request b's vote, time out before the response, and retry forever. So the election
// timeout is extended:
//
//   - while a needed voter has supported this election, which requires no disk write, but has not
//     yet responded to the vote request;
//   - in proportion to this node's own disk latency;
//   - after each election that this node loses, so that two candidates do not keep colliding.
//
// A voter supports an election by granting its pre-vote, or by confirming that the leader is down.
// Any other voter might be silent, like that leader. If two candidates that have split the vote
// waited for it, neither would campaign again for many seconds. Only a transfer, which has no rival
// candidate, presumes every voter's support.
//
// The timeout shrinks again as soon as the outstanding votes cannot form a quorum. Rounds that fail
// at the pre-vote stage do not count: once a quorum can communicate again, it should elect a leader
// immediately.
//
// While there is a leader the timeout is normal, however slow the disk, because Raft also uses it
// to limit leadership transfers, during which the leader rejects all entries.
type elections struct {
	normal, limit time.Duration       // the normal election timeout, and the limit for a voter's disk
	set           func(time.Duration) // sets Raft's election timeout

	settled atomic.Bool  // there is a leader, and this node has not campaigned since
	written atomic.Int64 // duration of this node's last write

	mu       sync.Mutex                  // guards the fields below
	timeout  time.Duration               // the current election timeout
	supports map[raft.ServerID]uint64    // the term of the last election that a member has supported
	asked    map[raft.ServerID]time.Time // when a member's vote was last requested
	term     uint64                      // the term of this node's latest campaign
	needed   int                         // votes needed from other members
	possible map[raft.ServerID]bool      // its supporters that have voted, or still can
	tried    int                         // campaigns since there last was a leader
}

// lostMax limits how many times the election timeout doubles.
const lostMax = 2

func newElections(normal, most time.Duration, set func(time.Duration)) *elections {
	return &elections{
		normal: normal, limit: max(most, normal), set: set, timeout: normal,
		supports: make(map[raft.ServerID]uint64), asked: make(map[raft.ServerID]time.Time),
		possible: make(map[raft.ServerID]bool),
	}
}

// adjust recomputes the election timeout. The caller holds mu.
func (e *elections) adjust() {
	d := e.normal
	switch {
	case e.settled.Load():
	case len(e.possible) >= e.needed && e.needed > 0:
		d = e.limit
	default:
		lost := max(0, e.tried-1)
		d = max(e.normal, 2*time.Duration(e.written.Load())) << min(lost, lostMax)
	}
	d = min(d, e.limit)
	if d != e.timeout {
		e.timeout = d
		e.set(d)
	}
}

// settle is called on every heartbeat to record that there is a leader.
func (e *elections) settle() {
	if e.settled.Load() {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.settled.Store(true)
	e.adjust()
}

// prepare is called before this node requests a member's pre-vote.
func (e *elections) prepare(id raft.ServerID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.supports, id) // it might have fallen silent since an earlier round for this term
	e.needed = 0
	e.campaign()
	e.adjust()
}

// campaign records that this node is requesting votes or pre-votes. The caller holds mu.
func (e *elections) campaign() {
	if e.settled.Swap(false) {
		e.tried = 0
	}
}

// preVoteGranted records that a member would vote for this node.
func (e *elections) preVoteGranted(id raft.ServerID, term uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.supports[id] = term
}

// skipPreVote is called before an election without pre-votes.
func (e *elections) skipPreVote(term uint64, supporters ...raft.ServerID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.supports)
	for _, id := range supporters {
		e.supports[id] = term
	}
}

// ask is called before this node requests a member's vote. needed is the number of votes that it
// needs from other members.
func (e *elections) ask(id raft.ServerID, q *raft.RequestVoteRequest, needed int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.asked[id] = time.Now()
	if q.Term > e.term {
		e.campaign()
		e.tried++
		e.term = q.Term
		e.needed = needed
		clear(e.possible)
	}
	//fault:candidate-awaits-silent-leader e.supports[id] == q.Term -> (q.LeadershipTransfer || e.supports[id] == q.Term)
	if q.Term == e.term && e.supports[id] == q.Term {
		e.possible[id] = true
		e.adjust()
	}
}

// voteReturned is called when a vote request completes or fails.
func (e *elections) voteReturned(id raft.ServerID, q *raft.RequestVoteRequest, granted bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.asked, id)
	if !granted && q.Term == e.term {
		delete(e.possible, id)
		e.adjust()
	}
}

// awaits reports whether a member's vote was requested and the member might still be persisting it.
func (e *elections) awaits(id raft.ServerID) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	at, asked := e.asked[id]
	return asked && time.Since(at) < e.limit
}

// Wrote records the duration of a write to this node's disk, including the fsync.
func (t *Transport) Wrote(took time.Duration) { t.layer.elections.written.Store(int64(took)) }
