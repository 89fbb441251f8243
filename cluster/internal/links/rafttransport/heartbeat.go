package rafttransport

import (
	"time"

	"github.com/hashicorp/raft"
)

// Raft sends a member one heartbeat at a time, and a leader steps down after a heartbeat timeout
// without responses from a quorum. So if round trips rise above that timeout, the leader and each
// of its successors step down, although every message arrives.
//
// Instead, a heartbeat that is still in flight counts as contact for a while: Raft gets the
// response of a busy member, which commits no entry and confirms no read (see install.go). A leader
// that really is partitioned steps down that much later. Its followers do not wait for that.

const (
	// A heartbeat is late after 1/lateDivisor of a heartbeat timeout. With Raft's pause between
	// heartbeats, that is still well within its lease.
	lateDivisor = 3
	// graceTimeouts is the number of heartbeat timeouts for which a late heartbeat counts as
	// contact. Raft's lease adds another.
	graceTimeouts = 2
)

// A sentHeartbeat can outlive the call that sent it.
type sentHeartbeat struct {
	request   raft.AppendEntriesRequest
	graceEnds time.Time

	done     chan struct{} // closed once the fields below are set
	response raft.AppendEntriesResponse
	err      error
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
	if !h.await(t.layer.HeartbeatTimeout / lateDivisor) {
		t.layer.update(id, func(c *followerState) { c.late = h })
		t.layer.endRest(id) // the pipeline's empty requests keep the member from campaigning
		*a = raft.AppendEntriesResponse{Term: q.Term}
		return nil
	}
	*a = h.response
	t.layer.update(id, func(c *followerState) {
		c.late = nil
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
func (t *Transport) startHeartbeat(id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest) *sentHeartbeat {
	h := &sentHeartbeat{request: *q, done: make(chan struct{})}
	if t.layer.follower(id).failedTerm != q.Term {
		h.graceEnds = time.Now().Add(graceTimeouts * t.layer.HeartbeatTimeout)
	}
	go func() {
		defer close(h.done)
		h.err = t.sender.AppendEntries(id, at, &h.request, &h.response)
	}()
	return h
}

// await reports whether the heartbeat is done. The timeout applies only during its grace.
func (h *sentHeartbeat) await(timeout time.Duration) bool {
	var late <-chan time.Time
	if left := time.Until(h.graceEnds); left > 0 {
		timer := time.NewTimer(min(timeout, left))
		defer timer.Stop()
		late = timer.C
	}
	select {
	case <-h.done:
		return true
	case <-late:
		return false
	}
}
