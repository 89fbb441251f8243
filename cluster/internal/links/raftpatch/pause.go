package raftpatch

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/wait"
)

// To transfer leadership, a leader tells its successor to campaign immediately (TimeoutNow), and
// the other nodes then vote even against a healthy leader. If the successor was paused at that
// moment, it might read the message minutes later and depose an unrelated leader. So a node briefly
// rejects such messages after a pause.

// A pauseDetector detects when this process has been paused.
type pauseDetector struct {
	threshold time.Duration // a longer gap counts as a pause
	checked   atomic.Int64  // when the process last ran, in nanoseconds since start
	ended     atomic.Int64  // when the last pause ended, in nanoseconds since start
	start     time.Time
}

// Raft must accept a request to campaign within 1/campaignDivisor of a heartbeat timeout.
const campaignDivisor = 16

// checksPerThreshold is the least number of checks per pause threshold. However few they are, a
// pause beyond the threshold is detected. With few, a shorter one can count too.
const checksPerThreshold = 2.5

func newPauseDetector(threshold time.Duration) *pauseDetector {
	return &pauseDetector{threshold: threshold, start: time.Now()}
}

// watch checks for pauses until ctx is done.
func (s *pauseDetector) watch(ctx context.Context) {
	interval := min(time.Duration(float64(s.threshold)/checksPerThreshold), wait.Beat)
	for wait.For(ctx, nil, wait.Tick(interval)) {
		s.check()
	}
}

func (s *pauseDetector) check() {
	now := int64(time.Since(s.start))
	if before := s.checked.Swap(now); now-before > int64(s.threshold) {
		s.ended.Store(now)
	}
}

// recent reports whether this process was recently paused, so that its input might be stale.
func (s *pauseDetector) recent() bool {
	s.check()
	ended := s.ended.Load()
	return ended > 0 && int64(time.Since(s.start))-ended < int64(s.threshold)
}

var errStaleTakeover = errors.New("this node was paused: the leadership transfer request might be stale")

// Campaign makes Raft campaign immediately, as in a leadership transfer. The other nodes then vote
// even if they are in contact with a leader, so call it only when no leader is up.
//
// It does nothing if another node has requested this node's vote, or might have while Raft is
// blocked on a slow disk. This node would vote for itself first, and both candidates would lose, at
// the cost of one fsync each. It reports whether Raft has received the request.
func (t *Transport) Campaign() bool {
	if t.asked.Load() {
		return false
	}
	return t.takeOver(t.pauses.threshold/campaignDivisor, raft.RPC{
		Command:  &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}},
		RespChan: make(chan raft.RPCResponse, 1),
	})
}

// takeOver forwards a TimeoutNow request, unless this node should not lead or the request might be
// stale: the process was paused, or Raft's main loop does not accept the request in time because
// its disk is hung. It reports whether it has forwarded the request.
func (t *Transport) takeOver(within time.Duration, rpc raft.RPC) bool {
	why := errStaleTakeover
	switch {
	case t.layer.Storage.Space().Low:
		why = errDiskLow
	case t.layer.Misplaced():
		why = errMisplaced
	case !t.pauses.recent():
		late := time.NewTimer(within)
		defer late.Stop()
		select {
		case t.requests <- rpc:
			return true
		case <-late.C:
		case <-t.layer.ctx.Done():
		}
	}
	rpc.Respond(&raft.TimeoutNowResponse{}, why)
	return false
}
