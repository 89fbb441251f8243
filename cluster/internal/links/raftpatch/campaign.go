package raftpatch

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A request to campaign (TimeoutNow) can be delayed for any length of time, and hashicorp/raft
// obeys it in any state. So a node checks its own candidacy where every election must pass: when it
// requests votes. It also checks earlier, but only to spare a healthy leader the higher term.

var (
	// The voters do not refuse a non-voter; see presentAsVoter.
	errNotVoter = errors.New("this node does not campaign: it is not a voter")
	// The node would depose a leader that can write, and then commit nothing.
	errDiskFull = errors.New("this node does not campaign: its disk is full")
	// The node might be running on a copy of another's data directory. Nodes that know that member
	// would refuse it, but others might not know the member yet.
	errMisplaced = errors.New("this node does not campaign: it is not at its configured address")
	// The node would give up the leadership again, possibly to another node that does the same.
	errDiskLow = errors.New("this node's disk is nearly full: another node should lead")

	errMadeWay      = errors.New("this node does not campaign: it has made way, because entries were stuck")
	errBusy         = errors.New("this node is waiting for its disk: another node should lead")
	errRoundChanged = errors.New("this node's log has changed since its pre-vote")
)

// checkEligible returns the reason why this node must not lead, or nil.
func (t *Transport) checkEligible() error {
	//fault:non-voter-leads false
	if !votes(t.layer.Self.Server(), t.layer.Members.Configuration()) {
		return errNotVoter
	}
	if t.layer.Storage.Space().Full {
		return errDiskFull
	}
	if t.layer.Misplaced() {
		return errMisplaced
	}
	//fault:stalled-leader-returns false
	if t.HoldsBack() {
		return errMadeWay
	}
	return nil
}

// A candidacy is what a candidate knew when it requested pre-votes or votes.
//
// Raft computes its quorum before the pre-vote, and requests votes from the voters that it knows
// afterwards. A leader's entries normally end the round in between. But a candidate that has been
// told to campaign stays one while it stores them, and every candidate does while it installs a
// snapshot (test/external/findings/raft-candidate-keeps-its-quorum.sh):
//
//	x is one of three voters, and waits for a pre-vote. The leader promotes two more, and x stores
//	both changes. The leader commits an entry on three of the five. The pre-vote arrives.
//
// x would win with the other two, and overwrite that entry. So it requests votes only with the
// quorum and the last entry of its pre-vote. The transport reads the quorum a moment after Raft,
// whereas the last entry is in Raft's own request. That changes with the quorum, unless a snapshot
// has replaced a longer log. Raft's last entry is then from an older term than any new voter's.
type candidacy struct {
	term, lastIndex, lastTerm uint64
	quorum                    int
}

// preVote is the candidacy of this node's latest pre-vote.
type preVote struct {
	mu     sync.Mutex // guards latest
	latest candidacy
}

func (p *preVote) set(c candidacy) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.latest = c
}

// allows reports whether votes may be requested: the election has no pre-vote, or nothing has
// changed since.
func (p *preVote) allows(c candidacy) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.latest.term != c.term || p.latest == c
}

// forgetEnded forgets the pre-vote unless Raft is still a candidate. The next election can be for
// the same term. A round that begins after the check sets its pre-vote after the unlock.
func (p *preVote) forgetEnded(r *raft.Raft) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.State() != raft.Candidate {
		p.latest = candidacy{}
	}
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(
	id raft.ServerID, at raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse,
) error {
	if err := t.checkEligible(); err != nil {
		return err
	}
	t.preVote.set(candidacy{q.Term, q.LastLogIndex, q.LastLogTerm, quorum(t.layer.Members.Configuration())})
	t.layer.elections.prepare(id)
	err := t.overLiveStream(func() error { return t.NetworkTransport.RequestPreVote(id, at, q, a) })
	if err == nil && a.Granted {
		t.layer.elections.preVoteGranted(id, q.Term)
	}
	return err
}

// RequestVote implements raft.Transport. It allows extra time for the voter's disk.
func (t *Transport) RequestVote(
	id raft.ServerID, at raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse,
) error {
	if err := t.checkEligible(); err != nil {
		return err
	}
	now := candidacy{q.Term, q.LastLogIndex, q.LastLogTerm, quorum(t.layer.Members.Configuration())}
	//fault:candidate-keeps-its-quorum false
	if !t.preVote.allows(now) {
		return errRoundChanged
	}
	e := t.layer.elections
	e.ask(id, q, now.quorum-1)
	err := t.overLiveStream(func() error { return t.NetworkTransport.RequestVote(id, at, q, a) })
	e.voteReturned(id, q, err == nil && a.Granted)
	return err
}

// Raft must accept this node's own request to campaign within 1/campaignDivisor of a heartbeat
// timeout, and a leader's within 1/takeoverDivisor.
const (
	campaignDivisor = 16
	takeoverDivisor = 2
)

// Campaign makes Raft campaign immediately, as in a leadership transfer. The other nodes then vote
// even if they are in contact with a leader, so call it only when no leader is up. supporters are
// the voters that have just confirmed that.
//
// It does nothing if another node has requested this node's vote, or might have while Raft is
// blocked on a slow disk. This node would vote for itself first, and both candidates would lose, at
// the cost of one fsync each. It reports whether Raft has received the request.
func (t *Transport) Campaign(supporters ...raft.ServerID) bool {
	if t.voteDeferred.Load() {
		return false
	}
	err := t.takeOver(t.layer.HeartbeatTimeout/campaignDivisor, supporters, raft.RPC{
		Command:  &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}},
		RespChan: make(chan raft.RPCResponse, 1),
	})
	return err == nil
}

// acceptTransfer handles a leader's TimeoutNow request.
func (t *Transport) acceptTransfer(rpc raft.RPC) {
	var voters []raft.ServerID
	for _, voter := range t.layer.Members.Voters() {
		voters = append(voters, voter.Server())
	}
	if err := t.takeOver(t.layer.HeartbeatTimeout/takeoverDivisor, voters, rpc); err != nil {
		rpc.Respond(&raft.TimeoutNowResponse{}, err)
	}
}

// takeOver forwards a TimeoutNow request, unless this node should not lead or Raft's main loop does
// not accept the request in time.
func (t *Transport) takeOver(within time.Duration, supporters []raft.ServerID, rpc raft.RPC) error {
	if err := t.checkEligible(); err != nil {
		return err
	}
	if t.layer.Storage.Space().Low {
		return errDiskLow
	}
	t.preVote.forgetEnded(t.layer.Members.Raft())
	term, _, _ := t.layer.Leader()
	t.layer.elections.skipPreVote(term+1, supporters...)
	late := time.NewTimer(within)
	defer late.Stop()
	select {
	case t.requests <- rpc:
		return nil
	case <-late.C:
		return errBusy
	case <-t.layer.ctx.Done():
		return raft.ErrTransportShutdown
	}
}

// LeaderOf returns the leader that Raft knows. A node that was told to campaign stays a candidate
// if another one wins that term. Raft then never forgets the winner, however long it is silent.
// No observation announces the change, so poll.
func LeaderOf(r *raft.Raft) (raft.ServerAddress, raft.ServerID) {
	//fault:candidate-keeps-a-leader false
	if r.State() == raft.Candidate && time.Since(r.LastContact()) > r.ReloadableConfig().HeartbeatTimeout {
		return "", ""
	}
	return r.LeaderWithID()
}
