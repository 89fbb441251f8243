package autopilot

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The old replica is paused for longer than a member may be silent, and finds SIGTERM as it wakes.
//
//fault:own-stall-loses-the-successor
func TestOwnStallKeepsTheSuccessor(t *testing.T) {
	w, old := soleVoter(t)
	c := w.startFleet(1)
	w.pause(old, time.Minute)
	w.pause(w.replicas[1], time.Minute+10*second)
	w.run(time.Minute)
	w.terminate(old, leaveFor)
	w.requireKept(c, leaveFor)
	require.Empty(t, w.problems)
}

// The platform can kill the old replica before the handover. A recovery then needs the other's log.
//
//fault:stalled-successor-loses-its-log
func TestStalledSuccessorStaysAMember(t *testing.T) {
	w, old := soleVoter(t)
	c, next := w.startFleet(1), w.replicas[1]
	w.pause(next, time.Minute)
	w.run(second)
	w.terminate(old, leaveFor)
	w.run(leaveFor - second)
	require.True(t, c.has(next.disk.Ref))
	require.False(t, c.hasEnded())
}

// The wind-down has its whole time, even if the last successor has stayed for a while.
func TestWindDownBeginsWithoutASuccessor(t *testing.T) {
	w, old := soleVoter(t)
	w.startFleet(1)
	w.pause(w.replicas[1], time.Hour)
	w.terminate(old, leaveFor)
	w.run(leaveAloneFor)
	goodbye := w.replicas[1].Report()
	goodbye.Leaving = LeavingSoon
	old.Receive(goodbye)
	for _, patient := range []bool{true, false} {
		old.Advance(old.now + 14*second)
		require.Equal(t, patient, old.awaitsHolders())
	}
}

// A successor that never returns does not hold up the last voter forever, and one that was gone
// before does not hold it up at all.
func TestLeavingIsBounded(t *testing.T) {
	for crashedFor, waits := range map[time.Duration]bool{second: true, (deadAfter + 1) * second: false} {
		w, old := soleVoter(t)
		c := w.startFleet(1)
		w.crash(w.replicas[1])
		w.run(crashedFor)
		w.terminate(old, time.Hour)
		w.run(leaveAloneFor + second)
		require.Equal(t, waits, len(w.replicas) == 1)
		w.run(leaveFor - leaveAloneFor)
		require.Empty(t, w.replicas)
		require.Equal(t, waits, !c.hasEnded() && old.disk.cluster == c, "it keeps its directory")
	}
}
