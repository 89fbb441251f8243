package raftpatch

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/internal/wait"
)

// While a member is unreachable, Raft backs off exponentially between replication attempts, up to
// ten seconds, and waits out the backoff even after the member returns (replicateTo, hashicorp/raft
// v1.7.3). If another member fails in the meantime, nothing can be committed even though a quorum
// is running. So after a failed attempt, the next one blocks here until the member responds to a
// heartbeat, for which Raft never backs off long. Raft then counts two failures per outage, however
// long, and backs off for 10 ms.
//
// An attempt that has blocked sends nothing. Raft read the log for it before the member returned,
// so it would end at a stale last entry, or send a snapshot that has since been replaced. Raft
// rereads the log for the next attempt.

// A followerState is the leader's replication state for one member.
type followerState struct {
	reachable chan struct{} // non-nil after a failed attempt; closed by a heartbeat response
	hurried   uint64        // attempts do not block until the log has this entry; see Hurry
	working   time.Time     // when the member last reported that it is working on a request
	term      uint64        // this node's term when Hurry was called
	told      *sentTimeout  // the request to campaign since then, if any
	matched   uint64        // the last entry known or likely to match the member's log; see fill

	stored, storedTerm uint64 // the last entry that the member has acknowledged, and in which term

	budgetCuts int    // how often its budget is halved; see budget.go
	steps      uint64 // counts its progress; see stall.go
	full       bool   // it has rejected the latest entries because its disk is full

	contact         time.Time // when it last responded to a heartbeat
	heartbeatDue    time.Time // see paceHeartbeat
	heartbeatMissed bool      // the latest heartbeat is late or has failed
}

// errReconnected is returned by an attempt that blocked until the member was reachable.
const errReconnected = hashilog.Expected("the member is reachable again")

// leadershipPollInterval is how often a blocked attempt checks that this node still leads.
const leadershipPollInterval = 100 * time.Millisecond

// Hurry stops replication attempts to a member from blocking. Call it before Raft transfers
// leadership to that member, and call ended after Raft returns.
//
// Raft might reject all entries until such an attempt has ended, even after it has returned an
// error (raft#696). So attempts block again only once the log has a new entry, which shows that
// Raft accepts entries again.
func (t *Transport) Hurry(id raft.ServerID) (ended func()) {
	term, _, _ := t.layer.Leader()
	t.layer.update(id, func(c *followerState) {
		c.hurried, c.term = math.MaxUint64, term
		c.told = nil
		c.release()
	})
	t.layer.endRest(id)
	return func() {
		next := t.layer.LastIndex() + 1
		t.layer.update(id, func(c *followerState) { c.hurried = next })
	}
}

// isHurried reports whether attempts must not block for the member. last is the log's last index.
func (c *followerState) isHurried(last uint64) bool { return last < c.hurried }

// failed records that a member did not respond to an attempt.
func (l *streamLayer) failed(id raft.ServerID) {
	last := l.LastIndex()
	l.update(id, func(c *followerState) {
		c.cutBudget()
		if c.reachable == nil && !c.isHurried(last) {
			c.reachable = make(chan struct{})
		}
	})
}

// release unblocks the attempts that are waiting for the member.
func (c *followerState) release() {
	if c.reachable != nil {
		close(c.reachable)
		c.reachable = nil
	}
}

// follower returns a copy of a member's replication state.
func (l *streamLayer) follower(id raft.ServerID) followerState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.followers[id]
}

// update modifies a member's replication state.
func (l *streamLayer) update(id raft.ServerID, change func(*followerState)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.followers[id]
	change(&c)
	l.followers[id] = c
}

// replicate makes one attempt to replicate to a member, as the leader of term. If it has to wait
// for the member, it returns errReconnected instead.
func (t *Transport) replicate(id raft.ServerID, term uint64, attempt func() error) error {
	if err := t.awaitMember(id, term); err != nil {
		return err
	}
	err := attempt()
	if err != nil && !errors.Is(err, errDeposed) {
		t.layer.failed(id)
	}
	return err
}

// awaitMember returns nil if the leader of term need not wait for the member. Otherwise it waits
// and returns errReconnected, or another error if this node loses leadership or the member is
// removed.
func (t *Transport) awaitMember(id raft.ServerID, term uint64) error {
	for waited := error(nil); ; waited = errReconnected {
		back := t.layer.follower(id).reachable
		if back == nil {
			return waited
		}
		if !wait.For(t.layer.ctx, back, leadershipPollInterval) {
			return raft.ErrTransportShutdown
		}
		if _, known := t.layer.Locate(id); !known || !t.layer.Leads(term) {
			return fmt.Errorf("%s did not respond before replication to it ended", id)
		}
	}
}
