package rafttransport

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/internal/wait"
)

// While a member does not answer, raft doubles the pause between its attempts to replicate to it,
// up to ten seconds. When the member is back it still waits for the end of that pause (replicateTo,
// hashicorp/raft v1.7.3). If another member fails in the meantime, nothing can be committed,
// although a majority is running. So here, after an attempt that has failed, the next one waits
// until the member answers a heartbeat, for which raft never pauses long. raft then counts two
// failures for each absence, however long, and pauses for 10 ms.
//
// An attempt that has waited sends nothing. raft read the log for it before the member came back:
// the attempt would end at what was then the last entry, or send a snapshot that has been replaced
// since. raft reads the log again for the next attempt.

// A followerState is the leader's replication state for one member.
type followerState struct {
	back       chan struct{} // not nil after an attempt that has failed; closed when the member answers a heartbeat
	hurried    uint64        // attempts do not wait until the log has this entry: see Hurry
	installing time.Time     // when the member last said that it is installing a snapshot
	term       uint64        // this node's when Hurry was called
	matched    uint64        // the last entry that is, or is likely to be, the same in the member's log: see fill
}

// errBack is the error of an attempt that has waited for a member.
const errBack = hashilog.Expected("the member was away, and answers again")

// looksWhileAway is how often a waiting attempt checks whether this node still leads.
const looksWhileAway = 100 * time.Millisecond

// Hurry is called before raft transfers the leadership to a member, and ended after raft has
// returned. Meanwhile attempts to replicate to the member do not wait.
//
// raft may refuse all entries until such an attempt has ended, even after it has returned an error
// (raft#696). So attempts wait again only once the log has another entry: raft accepts them again.
func (t *Transport) Hurry(id raft.ServerID) (ended func()) {
	term, _, _ := t.layer.Leader()
	t.layer.note(id, func(c *followerState) {
		c.hurried, c.term = math.MaxUint64, term
		c.release()
	})
	return func() {
		next := t.layer.LastIndex() + 1
		t.layer.note(id, func(c *followerState) { c.hurried = next })
	}
}

// TimeoutNow implements raft.Transport. Only the term in which Hurry was called may ask for it: in
// a later one, the successor would depose a leader that has nothing to do with the transfer.
func (t *Transport) TimeoutNow(id raft.ServerID, at raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse) error {
	return t.sender.TimeoutNow(id, at, t.layer.follower(id).term, q, a)
}

// isHurried reports whether attempts do not wait for a member. last is the last index of the log.
func (c *followerState) isHurried(last uint64) bool { return last < c.hurried }

// failed notes that a member has not answered an attempt.
func (l *streamLayer) failed(id raft.ServerID) {
	last := l.LastIndex()
	l.note(id, func(c *followerState) {
		if c.back == nil && !c.isHurried(last) {
			c.back = make(chan struct{})
		}
	})
}

// release ends the waiting for a member.
func (c *followerState) release() {
	if c.back != nil {
		close(c.back)
		c.back = nil
	}
}

// follower returns a copy of a member's replication state.
func (l *streamLayer) follower(id raft.ServerID) followerState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.followers[id]
}

// note changes what is known of a member.
func (l *streamLayer) note(id raft.ServerID, change func(*followerState)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.followers[id]
	change(&c)
	l.followers[id] = c
}

// replicate makes one attempt to replicate to a member, as the leader of a term. If it has to wait
// for the member, it returns errBack afterwards.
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

// awaitMember returns nil if the leader of a term need not wait for a member. Otherwise it returns
// an error, after the wait: errBack, or another one if this node no longer leads, or the member no
// longer exists.
func (t *Transport) awaitMember(id raft.ServerID, term uint64) error {
	for waited := error(nil); ; waited = errBack {
		back := t.layer.follower(id).back
		if back == nil {
			return waited
		}
		if !wait.For(t.layer.ctx, back, looksWhileAway) {
			return raft.ErrTransportShutdown
		}
		if _, known := t.layer.Locate(id); !known || !t.layer.Leads(term) {
			return fmt.Errorf("%s did not answer before the leader had to stop", id)
		}
	}
}
