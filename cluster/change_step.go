package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/cluster/raftlog"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport"
)

// contactsTimeouts is for how many heartbeat timeouts a change is tried again that fails because of who is alive.
const contactsTimeouts = 5

// takeStep takes a step of a change of the membership, if this node leads. It can be taken again.
func (n *Node) takeStep(ctx context.Context, q peers.Request) (verdict peers.Refusal) {
	notLeader := peers.Refusal{Code: peers.RefusedNotLeader, Reason: "waits for the new leader"}
	s := *q.Step
	if n.leadership.Current().Proposer == nil {
		return notLeader
	}
	if other, taken := n.turns.take(q.Change, s.String(), n.now()); !taken {
		return peers.Refusal{Code: peers.RefusedNow, Reason: "waits for another change of the members: " + other}
	}
	defer func() { n.turns.end(q.Keep && verdict.Code != peers.RefusedStep, n.now()) }()
	if s.Done(n.memberNodes()) {
		if _, err := n.readThroughLog(ctx); err != nil { // it may not be committed yet
			return peers.Refusal{Code: peers.RefusedNow, Reason: err.Error()}
		}
		if !s.Done(n.memberNodes()) { // another leader has not heard of it
			return notLeader
		}
		return peers.Refusal{}
	}
	if verdict := n.checkStep(ctx, s); verdict != (peers.Refusal{}) {
		return verdict
	}
	verdict, err := n.carryOut(ctx, s)
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return notLeader
	case err != nil:
		return peers.Refusal{Code: peers.RefusedDoubt, Reason: err.Error()}
	}
	return verdict
}

// checkStep refuses a step that cannot be taken now.
func (n *Node) checkStep(ctx context.Context, s planner.Step) peers.Refusal {
	if s.ID == n.cfg.ID && (s.Do == planner.Remove || s.Do == planner.Demote) { // it was elected again after it had handed over
		if err := n.transfer(ctx, ""); err != nil {
			return peers.Refusal{Code: peers.RefusedNow, Reason: err.Error()}
		}
		return peers.Refusal{Code: peers.RefusedNotLeader, Reason: "has handed over the leadership again"}
	}
	now := n.memberNodes()
	if s.Address == "" { // else it does not matter who has the data, and asking for that begins a round of catching up
		now = n.storingNodes()
	}
	err := s.Check(now)
	if err == nil {
		return peers.Refusal{}
	}
	verdict := refusedStep("%s", strings.TrimPrefix(err.Error(), backend.ErrRefused.Error()+": ")) // the asking node puts that before it
	if planner.IsPassing(err) {
		verdict.Code = peers.RefusedContacts
	}
	return verdict
}

// storingNodes returns the members, of which only those count as alive that store entries now. One whose disk is full answers, too; but a majority
// with it commits nothing, and could not even be changed.
func (n *Node) storingNodes() planner.Nodes {
	all := n.memberNodes()
	for i := range all {
		m := &all[i]
		m.Alive = m.Alive && (!m.Voter || m.ID == n.cfg.ID || n.hasData(m.ID))
	}
	return all
}

func refusedStep(format string, args ...any) peers.Refusal {
	return peers.Refusal{Code: peers.RefusedStep, Reason: fmt.Sprintf(format, args...)}
}

// carryOut takes a step that was checked. raft reports success also for a change that changes nothing, so the callers compare.
func (n *Node) carryOut(ctx context.Context, s planner.Step) (peers.Refusal, error) {
	m, known := n.member(s.ID)
	if !known && s.Address == "" && s.Do != planner.Transfer {
		return peers.Refusal{Code: peers.RefusedNow, Reason: fmt.Sprintf("no longer has a member %s", s.ID)}, nil
	}
	switch s.Do {
	case planner.Join:
		return n.join(ctx, s)
	case planner.Found, planner.Move:
		add, at := n.raft.AddVoter, member.Place{Ref: member.Ref{ID: s.ID, Instance: s.Instance}, Address: s.Address}
		if s.Do == planner.Move {
			at.Move = m.Move + 1
			if !m.Voter {
				add = n.raft.AddNonvoter
			}
		}
		return peers.Refusal{}, n.result(add(at.Server(), at.Raft(), 0, voterTimeout))
	case planner.CatchUp:
		return n.progressOf(s.ID), nil
	case planner.Promote:
		return peers.Refusal{}, n.result(n.raft.AddVoter(m.Server(), m.Raft(), 0, voterTimeout))
	case planner.Demote:
		return peers.Refusal{}, n.result(n.raft.DemoteVoter(m.Server(), 0, voterTimeout))
	case planner.Remove:
		return peers.Refusal{}, n.removeMember(ctx, m)
	case planner.Transfer:
		return peers.Refusal{}, n.transfer(ctx, s.ID)
	}
	return refusedStep("does not know the step %q: it may run an older version", s.Do), nil
}

// result waits for the result of a change that raft makes. If there was no room for its entry, raft goes by the new members all the same, until it is
// started again (appendConfigurationEntry, hashicorp/raft v1.7.3). So then this node stops.
func (n *Node) result(change raft.IndexFuture) error {
	err := change.Error()
	if errors.Is(err, raftlog.ErrFull) {
		n.fail(fmt.Errorf("the disk is full, and a change of the members could not be written: make room, and start this node again: %w", err))
	}
	return err
}

// join makes the node that runs at an address a member without a vote, with the data directory that it has now.
func (n *Node) join(ctx context.Context, s planner.Step) (peers.Refusal, error) {
	found, err := n.peers.Ask(ctx, s.Address, peers.Request{Kind: peers.RequestWho})
	other := new(transport.RefusedError)
	switch {
	case errors.Is(err, transport.ErrCluster), errors.As(err, &other):
		return refusedStep("the node at %s belongs to another cluster: %v", s.Address, err), nil
	case errors.Is(err, transport.ErrKey):
		return refusedStep("the node at %s has another cluster key (--gossip-key-file)", s.Address), nil
	case errors.Is(err, transport.ErrSelf):
		return refusedStep("%s is the leader's own address", s.Address), nil
	case err != nil:
		return peers.Refusal{Code: peers.RefusedNow, Reason: fmt.Sprintf("waits until node %s answers at %s: is it running, with a member in --join?", s.ID, s.Address)}, nil
	case found.From.ID != s.ID:
		return refusedStep("the node at %s is called %s, not %s", s.Address, found.From.ID, s.ID), nil
	case found.From.Address != s.Address:
		return refusedStep("the node at %s advertises %s: give that address", s.Address, found.From.Address), nil
	}
	if older := n.peers.CheckLevel(found.From.Level); older != (peers.Refusal{}) {
		return refusedStep("cannot add node %s: it %s", s.ID, older.Reason), nil
	}
	who := member.Place{Ref: found.From.Ref, Address: s.Address}
	admitted, err := n.peers.Ask(ctx, s.Address, peers.Request{Kind: peers.RequestAdmit, Member: who.Ref})
	if err != nil {
		return peers.Refusal{}, err
	}
	if admitted.Refusal != (peers.Refusal{}) {
		return refusedStep("node %s %s", s.ID, admitted.Refusal.Reason), nil
	}
	// Without a new snapshot, the node would get the log since the last one, entry by entry.
	if err := n.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		n.cfg.Logger.Warn("no snapshot taken for a new node", "node", s.ID, "error", err)
	}
	return peers.Refusal{}, n.result(n.raft.AddNonvoter(who.Server(), who.Raft(), 0, voterTimeout))
}

// progressOf tells whether a member has the data.
func (n *Node) progressOf(id string) peers.Refusal {
	applied, alive := n.server.Applied()[id]
	switch {
	case !alive:
		return peers.Refusal{Code: peers.RefusedNow, Reason: fmt.Sprintf("waits for node %s", id)}
	case !n.hasData(id):
		return peers.Refusal{Code: peers.RefusedNow, Reason: fmt.Sprintf("node %s has %d of %d entries", id, applied, n.machine.AppliedIndex())}
	}
	return peers.Refusal{}
}

// hasData tells whether this leader hears from a member, and it has the data.
func (n *Node) hasData(id string) bool {
	applied, alive := n.server.Applied()[id]
	return alive && n.rounds.caughtUp(id, applied, n.machine.AppliedIndex(), n.now(), n.cfg.HeartbeatTimeout+stepInterval)
}

func (n *Node) removeMember(ctx context.Context, m member.Member) error {
	at, _ := n.peers.Locate(m.ID)
	_, alive := n.server.Applied()[m.ID]
	if err := n.result(n.raft.RemoveServer(m.Server(), 0, voterTimeout)); err != nil {
		return err
	}
	n.raftTransport.CloseStreams(m.Ref, fsm.Nonce{})
	if alive { // else its clients would notice only after a heartbeat timeout, and others wait for what they hold
		_, _ = n.peers.Ask(ctx, at.Address, peers.Request{Kind: peers.RequestRemoved})
	}
	return nil
}

// keptFor is how long a change keeps its turn after a step. Its node asks for the next one every stepInterval, unless it is lost, or hears
// nothing from the leader.
const keptFor = 3 * time.Second

// turns order the changes of the members at their leader: two steps at the same time could each be right, and lose the majority together.
// Each step is checked and taken in a turn. Afterwards others may come first, since a change may wait for an hour until somebody starts the
// new node. But whoever has removed a voter that is to be replaced keeps the turn for a while, to finish that first.
type turns struct {
	mu    sync.Mutex // guards the fields below
	id    fsm.Nonce
	what  string
	steps int // under way; a step that is asked for again may be so twice
	until time.Duration
}

// take begins a turn for a step of a change, for which end must be called. If another change has the turn, it returns what that does.
func (t *turns) take(change fsm.Nonce, what string, now time.Duration) (other string, taken bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.id != change && (t.steps > 0 || now < t.until) {
		return t.what, false
	}
	t.id, t.what = change, what
	t.steps++
	return "", true
}

// busy reports whether a change has the turn.
func (t *turns) busy(now time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.steps > 0 || now < t.until
}

// end ends a step. If the change keeps the turn, nobody else gets it for a while.
func (t *turns) end(keep bool, now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.steps--
	if t.until = 0; keep {
		t.until = now + keptFor
	}
}

// rounds tell when a member that catches up has the data, so that the cluster need not wait for it when its vote counts. It gets them in
// rounds: all entries that there were when a round began. The last round has to be short (Ongaro's thesis, 4.2.1).
type rounds struct {
	mu    sync.Mutex              // guards began
	began map[string]catchUpRound // the current ones, by the member's id
}

type catchUpRound struct {
	target fsm.Index // the last entry when it began
	at     time.Duration
}

// caughtUp tells whether a member has the data that has applied an entry, while last is the newest one.
func (r *rounds) caughtUp(id string, applied, last fsm.Index, now, short time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	current, runs := r.began[id]
	over := runs && applied >= current.target
	if applied >= last || over && now-current.at <= short {
		delete(r.began, id)
		return true
	}
	if over || !runs {
		if r.began == nil {
			r.began = make(map[string]catchUpRound)
		}
		r.began[id] = catchUpRound{last, now}
	}
	return false
}
