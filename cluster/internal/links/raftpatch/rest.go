package raftpatch

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/wait"
)

// Raft sends each member an empty request every 50 to 100 ms, in case the commit index has risen
// (its CommitTimeout). In an idle cluster these requests outnumber the heartbeats. A longer timeout
// would delay what followers apply, and Raft's retries. So a pipeline rests instead: once it has
// told its member that the whole log is committed, it blocks Raft's goroutine until
//
//   - this node begins to append an entry, which is before Raft could send it;
//   - a heartbeat to the member fails, since a member that restarts forgets the commit index;
//   - a heartbeat is late, since only its own connection might be stuck;
//   - leadership is transferred to the member, for which Raft needs that goroutine; or
//   - the pipeline or the transport is closed.
//
// Heartbeats have their own goroutine, and continue. Raft sends them at random times, 70 to 140 ms
// apart by default, and each wakes the leader. Those to resting members wait for a common tick
// instead, every 150 ms.

// heartbeatShare is that tick's period as a share of the heartbeat timeout. It is just above Raft's
// longest interval, and by default a multiple of the interval of the leader's clock.
const heartbeatShare = 3.0 / 14

// A heartbeat is late after 1/lateDivisor of a heartbeat timeout. With Raft's pause between
// heartbeats, that is still well within the leader's lease.
const lateDivisor = 3

// restMax limits a rest, so that the goroutine of a deposed leader ends even if no entry follows.
const restMax = 5 * time.Second

// Appending must be called before this node appends entries up to last to its log. It does not
// block.
func (t *Transport) Appending(last uint64) {
	l := t.layer
	l.mu.Lock()
	defer l.mu.Unlock()
	l.appending = last
	for _, woken := range l.resting {
		close(woken)
	}
	clear(l.resting)
}

// endRest ends the rest of the member's pipeline, if any.
func (l *streamLayer) endRest(id raft.ServerID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if woken := l.resting[id]; woken != nil {
		close(woken)
		delete(l.resting, id)
	}
}

// missHeartbeat keeps the member's pipeline from resting until the member responds to a heartbeat.
func (l *streamLayer) missHeartbeat(id raft.ServerID) {
	l.update(id, func(c *followerState) { c.heartbeatMissed = true })
	l.endRest(id)
}

// beginRest returns a channel that is closed when the rest must end, or nil if a member that knows
// the commit index might need another request.
func (l *streamLayer) beginRest(id raft.ServerID, committed uint64) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	member := l.followers[id]
	if committed == 0 || committed != l.appending || member.isHurried(committed) || member.heartbeatMissed {
		return nil
	}
	if l.resting[id] == nil {
		l.resting[id] = make(chan struct{})
	}
	return l.resting[id]
}

// rest blocks while the member needs nothing after the request that was just sent.
func (p *pipeline) rest(sent *raft.AppendEntriesRequest) {
	if len(sent.Entries) > 0 || sent.LeaderCommitIndex != sent.PrevLogEntry {
		return
	}
	woken := p.t.layer.beginRest(p.to, sent.LeaderCommitIndex)
	if woken == nil {
		return
	}
	timer := time.NewTimer(restMax)
	defer timer.Stop()
	select {
	case <-woken:
	case <-timer.C:
	case <-p.closed:
	case <-p.t.layer.ctx.Done():
	}
}

// paceHeartbeat waits until a heartbeat to a resting member is due. For other members it returns
// immediately.
func (l *streamLayer) paceHeartbeat(id raft.ServerID) {
	l.mu.Lock()
	woken, due := l.resting[id], l.followers[id].heartbeatDue
	l.mu.Unlock()
	if left := time.Until(due); woken != nil && left > 0 {
		wait.For(l.ctx, woken, left)
	}
	period := time.Duration(float64(l.HeartbeatTimeout) * heartbeatShare).Round(time.Millisecond)
	l.update(id, func(c *followerState) { c.heartbeatDue = time.Now().Add(wait.Tick(period)) })
}
