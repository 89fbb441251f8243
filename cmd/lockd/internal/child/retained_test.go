//go:build unix

package child

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// loseRetained loses the grant of a command that has printed a line, and waits for its end.
func loseRetained(t *testing.T, grace time.Duration, script string) {
	t.Helper()
	g := newGrant(time.Hour)
	s, out, _ := newTestSupervisor(t, g, script)
	s.retained, s.retainedGrace = func(loss error) bool { return loss != nil }, grace
	readLine(t, out)
	s.checkGrant()
	g.cancel()
	g.renew(-time.Hour) // as for a real grant
	result := s.supervise()
	require.True(t, result.Lost)
}

// The shell dies of SIGTERM immediately, but its child gets the grace period too.
//
//fault:retained-lock-kills-command
func TestRetainedLockLeavesTimeToStop(t *testing.T) {
	stopped := filepath.Join(t.TempDir(), "stopped")
	script := `(trap 'trap "" TERM; sleep 0.2; touch "` + stopped + `"; exit' TERM
		echo ready; while :; do sleep 0.1; done) 2>/dev/null & wait`
	loseRetained(t, time.Minute, script)
	require.FileExists(t, stopped)
}

func TestRetainedLockLimitsTheTimeToStop(t *testing.T) {
	loseRetained(t, 50*time.Millisecond, `trap '' TERM; echo ready; read word`)
}

func TestRetainedLockEndsWithItsLease(t *testing.T) {
	g := newGrant(time.Minute)
	s := &supervisor{grant: g, retained: func(loss error) bool { return loss != nil }, retainedGrace: time.Hour}
	until := s.leaseEnd()
	g.cancel()
	require.Equal(t, until, s.leaseEnd())
}
