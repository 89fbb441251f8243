package autopilot

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A time daemon speeds up the monotonic clock by a twelfth. That does not shorten the wait for the
// leases of a cluster that has ended.
func TestWaitIsNotSlewed(t *testing.T) {
	var elapsed time.Duration
	p := New(Options{
		Config: Config{Interval: time.Second}, Node: spareNode{}, Logger: slog.New(slog.DiscardHandler),
		Elapsed: func() time.Duration { return elapsed },
		clock:   func() time.Time { return time.Unix(0, int64(elapsed+elapsed/12)) },
	})
	p.with(func(s *State) { s.End(member.Ending{Cluster: member.ClusterID{1}, Quiet: time.Hour}) })
	elapsed = 56 * time.Minute
	p.with(func(s *State) {
		require.Equal(t, 4*time.Minute, s.Awaiting().Quiet, "the wait has been shortened")
	})
}
