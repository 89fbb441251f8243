package autopilot

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestRestartIsAwaitedOnlyWithEvidence(t *testing.T) {
	s := newLeader(Config{}, "a", "b", "c")
	running, stopping := s.reportOf("b"), s.reportOf("b")
	stopping.Stopping = true
	assert.False(t, s.AwaitsRestart(ref("b")), "without a report")
	s.Receive(stopping)
	assert.True(t, s.AwaitsRestart(ref("b")))
	assert.False(t, s.AwaitsRestart(ref("c")))
	s.pass((restartFor + 1) * s.Interval)
	assert.False(t, s.AwaitsRestart(ref("b")), "once it is overdue")

	s.Receive(stopping)
	s.pass(s.Interval)
	running.Address = "elsewhere"
	s.Receive(running)
	assert.True(t, s.AwaitsRestart(ref("b")), "while its move is checked")
	s.pass((moveFor + 1) * s.Interval)
	assert.False(t, s.AwaitsRestart(ref("b")), "once it is back")
}

// After a full restart, no replica remembers that the others have said that they are stopping.
func TestRestartedReplicaAwaitsTheOthers(t *testing.T) {
	s := NewState(Config{Interval: time.Second, Resumed: true})
	s.Receive(s.reportOf("b"))
	s.Advance((moveFor + 1) * s.Interval)
	assert.False(t, s.AwaitsRestart(ref("b")))
	assert.True(t, s.AwaitsRestart(ref("c")))
	s.Advance((restartFor + 1) * s.Interval)
	assert.False(t, s.AwaitsRestart(ref("c")))
}
