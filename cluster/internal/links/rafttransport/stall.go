package rafttransport

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/wait"
)

// A leader that hands over tells its successor to campaign at once (TimeoutNow), and the others then vote against a healthy leader.
// If the successor was stopped at that moment, it finds the message when it continues, minutes later, and would depose a leader that
// has nothing to do with it. So a node that has stood still refuses such a message for a moment.

// stalls notices when this process has stood still.
type stalls struct {
	patience time.Duration // standing still for longer counts
	looked   atomic.Int64  // when the process last ran, and
	ended    atomic.Int64  // when it last went on after it had stood still: nanoseconds since start
	start    time.Time
}

// campaignShare is the part of a heartbeat timeout within which raft must take a request to campaign.
const campaignShare = 16

// looksPerPatience is how often a stall is looked for.
const looksPerPatience = 8

func newStalls(patience time.Duration) *stalls { return &stalls{patience: patience, start: time.Now()} }

// watch looks for stalls until ctx ends.
func (s *stalls) watch(ctx context.Context) {
	for wait.For(ctx, nil, s.patience/looksPerPatience) {
		s.look()
	}
}

func (s *stalls) look() {
	now := int64(time.Since(s.start))
	if before := s.looked.Swap(now); now-before > int64(s.patience) {
		s.ended.Store(now)
	}
}

// recent tells whether this process has stood still a moment ago, so that what it reads may be old.
func (s *stalls) recent() bool {
	s.look()
	ended := s.ended.Load()
	return ended > 0 && int64(time.Since(s.start))-ended < int64(s.patience)
}

var errOldTakeover = errors.New("this node has stood still: the request to take over may be old")

// Campaign makes raft campaign at once, as after a transfer of the leadership. The others then vote even if they still hear a leader, so call it only
// when the leader is gone.
//
// It does nothing if another node has asked for this node's vote, or may have, because raft is writing to a slow disk
// and reads no requests. This node would vote for itself first, and both candidates would fail after a fsync each.
func (t *Transport) Campaign() {
	if t.asked.Load() {
		return
	}
	t.takeOver(t.stalls.patience/campaignShare, raft.RPC{
		Command:  &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}},
		RespChan: make(chan raft.RPCResponse, 1),
	})
}

// takeOver forwards a request to take over, unless this node should not lead or the request may be old: this process has stood still, or raft's
// main loop does not take it within a time, because its disk hangs.
func (t *Transport) takeOver(within time.Duration, rpc raft.RPC) {
	why := errOldTakeover
	switch {
	case t.layer.DiskLow():
		why = errDiskLow
	case t.layer.Misplaced():
		why = errMisplaced
	case !t.stalls.recent():
		late := time.NewTimer(within)
		defer late.Stop()
		select {
		case t.requests <- rpc:
			return
		case <-late.C:
		case <-t.layer.ctx.Done():
		}
	}
	rpc.Respond(&raft.TimeoutNowResponse{}, why)
}
