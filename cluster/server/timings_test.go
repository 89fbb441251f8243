package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
)

func TestReplayCountsNoWaitsOrHolds(t *testing.T) {
	t.Parallel()
	count := func(h admin.LockHistogram) (sum uint64) {
		for _, n := range h.Buckets {
			sum += n
		}
		return sum
	}
	c := alone(t, Config{})
	for earlier := range uint64(2) {
		s, err := Open(c)
		require.NoError(t, err)
		c.Node.Listen = s.address()
		lockThrough(t, s.address(), remote.Options{})
		kit.WaitFor(t, "the hold is counted", func() bool { return count(s.node.Admin().Metrics().Holds) > 0 })
		m := s.node.Admin().Metrics()
		require.NoError(t, s.Abort())
		require.Greater(t, m.Commands[api.OpAcquire], earlier, "the log was not replayed")
		if count(m.Waits) != 1 || count(m.Holds) != 1 {
			t.Errorf("after %d restarts: waits %v, holds %v", earlier, m.Waits, m.Holds)
		}
	}
}
