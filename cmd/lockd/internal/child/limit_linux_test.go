package child

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLimitGivesGracePeriod(t *testing.T) {
	simulate(t, time.Hour, "stubborn, plain", func(t *testing.T, h *host, s *supervisor) {
		s.grace = 30 * time.Second
		time.Sleep(s.enforceLimit())
		s.enforceLimit()
		h.want(t, 30*time.Second, "0 CONT@0s, 0 KILL@30s, 0 TERM@0s, 1 CONT@0s, 1 KILL@30s")
	})
}

func TestLimitDoesNotResumeCommandWithoutLock(t *testing.T) {
	simulate(t, 0, "stopped stubborn", func(t *testing.T, h *host, s *supervisor) {
		s.enforceLimit()
		h.want(t, 0, "")
	})
}

// A command that handles the limit's SIGTERM and exits with 0 leaves no process behind, but
// those processes get the rest of the grace period.
func TestLimitEndsRemainingProcesses(t *testing.T) {
	simulate(t, time.Hour, "zombie, stubborn", func(t *testing.T, h *host, s *supervisor) {
		s.grace = 30 * time.Second
		s.enforceLimit()
		time.Sleep(29 * time.Second)
		require.Equal(t, Result{TimedOut: true, Forced: true}, s.result(), "the limit is not reported")
		h.want(t, time.Since(h.start), "1 CONT@0s, 1 KILL@30.011s, 1 TERM@29s")
	})
}

// The killer would otherwise kill processes that clean up for longer than one lease.
//
//fault:killer-misses-renewals
func TestKillerLearnsOfRenewalsDuringCleanup(t *testing.T) {
	simulate(t, time.Hour, "zombie, stubborn", func(t *testing.T, _ *host, s *supervisor) {
		read, write, err := os.Pipe()
		require.NoError(t, err)
		defer read.Close()
		defer write.Close()
		s.killer, s.grace = &killer{pipe: write}, time.Second
		s.enforceLimit()
		s.result()
		require.Positive(t, s.killer.last.Until, "the killer got no deadline")
	})
}
