package raftpatch

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
)

// Only the time in which a node could have heard the leader of its term counts as silence.
func TestSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		const step = testHeartbeat / 4
		term := uint64(7)
		b.layer.HeartbeatTimeout = testHeartbeat
		b.layer.Leader = func() (uint64, raft.ServerID, raft.ServerAddress) { return term, "", "" }
		after := func(d time.Duration) time.Duration {
			time.Sleep(d)
			return b.Silence()
		}
		accept := func() {
			rpc := <-b.Consumer()
			rpc.Respond(&raft.AppendEntriesResponse{}, nil)
		}
		hear := func(term uint64) {
			response := heartbeat(a, b, heartbeatOf("a", term))
			accept()
			<-response
		}
		assert.Zero(t, after(step), "before any leader is heard")
		hear(7)
		assert.Equal(t, step, after(step))
		hear(6)
		assert.Equal(t, 2*step, after(step), "after a deposed leader's heartbeat")

		response := heartbeat(a, b, heartbeatOf("a", 7))
		assert.Zero(t, after(step), "while Raft is busy")
		accept()
		<-response
		assert.Equal(t, testHeartbeat/pauseDivisor, after(time.Minute), "after a pause")
		term++
		assert.Zero(t, after(step), "during an election")
	})
}
