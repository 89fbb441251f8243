package raftpatch

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Raft sends a member one heartbeat at a time, and a leader steps down after a heartbeat timeout
// without responses from a quorum. So if round trips rise above that timeout, the leader and each
// of its successors step down, although every message arrives.
//
// Instead, a heartbeat that is still in flight counts as contact for a while: Raft gets the
// response of a busy member, which commits no entry and confirms no read (see install.go). A leader
// that really is partitioned steps down that much later.
//
// Meanwhile the pipeline's empty requests keep the member from campaigning. If only the packets to
// the leader are lost, that delays the failover. So the grace is one heartbeat timeout unless round
// trips are known to be long, and then the leader falls silent. Its lease and the member's timer
// run out together, which allows for a sudden round trip of almost two timeouts.

const (
	// A heartbeat is late after 1/lateDivisor of a heartbeat timeout. With Raft's pause between
	// heartbeats, that is still well within its lease.
	lateDivisor = 3
	// The grace is graceRoundTrips times the last round trip, and from one to graceTimeoutsMax
	// heartbeat timeouts.
	graceRoundTrips  = 2
	graceTimeoutsMax = 2
)

// A sentHeartbeat can outlive the call that sent it.
type sentHeartbeat struct {
	request   raft.AppendEntriesRequest
	graceEnds time.Time
	expired   atomic.Bool // Raft has been given the last contact of the grace

	done     chan struct{} // closed once the fields below are set
	response raft.AppendEntriesResponse
	err      error
	took     time.Duration // 0 after an error
}

// heartbeat sends a heartbeat, or continues to wait for a late one.
func (t *Transport) heartbeat(
	id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) error {
	h := t.layer.follower(id).late
	if h == nil || h.request.Term != q.Term {
		t.layer.paceHeartbeat(id)
		t.layer.elections.settle()
		if err := t.sender.checkHealthy(q.Term); err != nil { // a stalled leader gets no grace
			t.layer.endRest(id)
			return err
		}
		h = t.startHeartbeat(id, at, q)
	}
	if !h.await(t.layer.HeartbeatTimeout) {
		t.layer.update(id, func(c *followerState) { c.late = h })
		t.layer.endRest(id) // the pipeline's empty requests keep the member from campaigning
		*a = raft.AppendEntriesResponse{Term: q.Term}
		return nil
	}
	*a = h.response
	t.layer.update(id, func(c *followerState) {
		c.late = nil
		c.roundTrip = h.took
		if h.err != nil {
			c.failedTerm = q.Term
			return
		}
		c.failedTerm = 0
		c.release()
		if !a.Success && a.Term == q.Term {
			c.installing = time.Now()
		}
	})
	if h.err != nil {
		t.layer.endRest(id)
	}
	return h.err
}

// startHeartbeat sends a copy of q. After a failure it allows no grace, or every attempt to reach a
// lost member would count as contact.
func (t *Transport) startHeartbeat(
	id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest,
) *sentHeartbeat {
	h := &sentHeartbeat{request: *q, done: make(chan struct{})}
	began, timeout := time.Now(), t.layer.HeartbeatTimeout
	if member := t.layer.follower(id); member.failedTerm != q.Term {
		grace := max(timeout, graceRoundTrips*member.roundTrip)
		h.graceEnds = began.Add(min(grace, graceTimeoutsMax*timeout))
	}
	go func() {
		defer close(h.done)
		h.err = t.sender.AppendEntries(id, at, &h.request, &h.response)
		if h.err == nil {
			h.took = time.Since(began)
		}
	}()
	return h
}

// await reports whether the heartbeat is done. It returns false if the heartbeat is late but counts
// as contact. That includes a grace that ended during Raft's pause, or the lease would end early.
func (h *sentHeartbeat) await(heartbeatTimeout time.Duration) bool {
	var late <-chan time.Time
	if left := time.Until(h.graceEnds); !h.graceEnds.IsZero() && !h.expired.Load() {
		timer := time.NewTimer(min(heartbeatTimeout/lateDivisor, left))
		defer timer.Stop()
		late = timer.C
	}
	select {
	case <-h.done:
		return true
	case <-late:
		h.expired.Store(!time.Now().Before(h.graceEnds))
		return false
	}
}

// awaitContact blocks after a heartbeat's grace, until that heartbeat is done or the pipeline gets
// a response: a heartbeat can be stuck on its own connection while the pipeline works.
func (p *pipeline) awaitContact(term uint64) {
	h := p.t.layer.follower(p.to).late
	if h == nil || h.request.Term != term || time.Now().Before(h.graceEnds) {
		return
	}
	select {
	case <-h.done:
	case <-p.responded:
	case <-p.closed:
	}
}
