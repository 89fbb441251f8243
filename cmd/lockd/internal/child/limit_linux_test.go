package child

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/require"
)

func TestLimitGivesGracePeriod(t *testing.T) {
	simulate(t, time.Hour, "stubborn, job", func(t *testing.T, h *host, s *supervisor) {
		time.Sleep(s.enforceLimit())
		s.enforceLimit()
		h.want(t, time.Second, "0 CONT@0s, 0 KILL@1s, 0 TERM@0s, 1 TERM@0s")
	})
}

func TestLimitDoesNotResumeCommandWithoutLock(t *testing.T) {
	simulate(t, 0, "stopped stubborn", func(t *testing.T, h *host, s *supervisor) {
		s.enforceLimit()
		h.want(t, 0, "")
	})
}

// A command that handles the limit's SIGTERM and exits with 0 leaves no process behind.
func TestLimitEndsRemainingProcesses(t *testing.T) {
	simulate(t, time.Hour, "zombie, stubborn", func(t *testing.T, h *host, s *supervisor) {
		s.enforceLimit()
		require.True(t, s.result() == Result{TimedOut: true}, "the limit is not reported")
		h.want(t, 1111*ms, "1 CONT@0s, 1 KILL@1.011s, 1 TERM@0s")
	})
}
