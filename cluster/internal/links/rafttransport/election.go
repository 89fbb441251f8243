package rafttransport

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// raft gives a candidate one to two election timeouts to collect its votes, 1.4 s at most by default. Then it campaigns again, in a later term, and
// ignores the votes of the term before. A voter has to write each vote to its disk first:
//
//	a, b and c are a cluster, and an fsync takes 1.5 s at b. Nobody notices, since a and c are a majority. Then a is lost.
//
// c asked b for a vote, gave up before the answer, and asked again, without an end. So the election timeout is longer
//
//   - while a voter that has granted the pre-vote, which needs no disk, and whose vote is needed has not answered yet;
//   - by as much as this node's own disk is slow;
//   - after each election that this node has lost, so that two candidates do not disturb each other with every try.
//
// As soon as the votes that are missing cannot be enough, it is shorter again. Rounds that fail before, for
// lack of pre-votes, do not count: when a majority can talk again, it is to elect a leader immediately.
//
// While there is a leader, it is the normal one, however slow the disk is: raft also bounds transfers of the
// leadership by it, and a leader refuses all entries during a transfer.
type elections struct {
	normal, most time.Duration       // the election timeout, and how long a voter's disk may take
	set          func(time.Duration) // sets raft's election timeout

	settled atomic.Bool  // there is a leader, perhaps this node, which has not campaigned since
	written atomic.Int64 // how long this node's last write took

	mu      sync.Mutex                  // guards the fields below
	timeout time.Duration               // as set
	willing map[raft.ServerID]uint64    // in which term a member would vote for this node
	asked   map[raft.ServerID]time.Time // when a member was last asked for its vote
	term    uint64                      // in which this node has asked for votes last,
	needed  int                         // how many it needs from others,
	hopeful int                         // and how many it has, or may still get
	tried   int                         // elections since there was a leader
}

// lostMax bounds how often the election timeout doubles.
const lostMax = 2

func newElections(normal, most time.Duration, set func(time.Duration)) *elections {
	if set == nil {
		set = func(time.Duration) {}
	}
	return &elections{
		normal: normal, most: max(most, normal), set: set, timeout: normal,
		willing: make(map[raft.ServerID]uint64), asked: make(map[raft.ServerID]time.Time),
	}
}

// wait sets the election timeout. mu is held.
func (e *elections) wait() {
	d := e.normal
	switch {
	case e.settled.Load():
	case e.hopeful >= e.needed && e.needed > 0:
		d = e.most
	default:
		lost := max(0, e.tried-1)
		d = max(e.normal, 2*time.Duration(e.written.Load())) << min(lost, lostMax)
	}
	if d = min(d, e.most); d != e.timeout {
		e.timeout = d
		e.set(d)
	}
}

// settle is called when there is a leader, with each heartbeat.
func (e *elections) settle() {
	if e.settled.Load() {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.settled.Store(true)
	e.wait()
}

// prepare is called before this node asks for pre-votes.
func (e *elections) prepare() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.needed = 0
	e.campaign()
	e.wait()
}

// campaign notes that this node asks for votes or pre-votes. mu is held.
func (e *elections) campaign() {
	if e.settled.Swap(false) {
		e.tried = 0
	}
}

// promised notes that a member would vote for this node.
func (e *elections) promised(id raft.ServerID, term uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.willing[id] = term
}

// ask is called before this node asks a member for its vote. needed is how many it needs from others.
func (e *elections) ask(id raft.ServerID, q *raft.RequestVoteRequest, needed int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.asked[id] = time.Now()
	if q.Term > e.term {
		e.campaign()
		e.tried++
		e.term, e.needed, e.hopeful = q.Term, needed, 0
	}
	if q.Term == e.term && e.mayVote(id, q) {
		e.hopeful++
		e.wait()
	}
}

// mayVote reports whether a member that was asked for its vote is likely to give it. Without pre-votes, that is any.
func (e *elections) mayVote(id raft.ServerID, q *raft.RequestVoteRequest) bool {
	return q.LeadershipTransfer || e.willing[id] == q.Term
}

// answered is called with the answer, or without one if there is none.
func (e *elections) answered(id raft.ServerID, q *raft.RequestVoteRequest, granted bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.asked, id)
	if !granted && q.Term == e.term && e.mayVote(id, q) {
		e.hopeful--
		e.wait()
	}
}

// awaits reports whether a member has been asked for its vote, and may still be writing it.
func (e *elections) awaits(id raft.ServerID) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	at, asked := e.asked[id]
	return asked && time.Since(at) < e.most
}

// Wrote is called with the time that a write to this node's disk took, fsync included.
func (t *Transport) Wrote(took time.Duration) { t.layer.elections.written.Store(int64(took)) }

// RequestVote implements raft.Transport. The voter's disk may take longer than most requests.
func (t *Transport) RequestVote(id raft.ServerID, at raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	voters := 0
	for _, s := range t.layer.Configuration().Servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	e := t.layer.elections
	e.ask(id, q, voters/2)
	err := t.NetworkTransport.RequestVote(id, at, q, a)
	e.answered(id, q, err == nil && a.Granted)
	return err
}
