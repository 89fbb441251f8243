package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// Empty nodes might replace a cluster whose leases are still valid. That cluster can have renewed
// them until its last node was replaced.
//
//fault:empty-nodes-grant-at-once
func TestNewClusterWaitsOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		began := time.Now()
		w := newTestCluster(t, 3, func(c *Config) { c.BootstrapWait = 0 })
		w.ready(w.leader())
		assert.GreaterOrEqual(t, time.Since(began), backend.DefaultTTL)

		nodes := w.all()
		for _, n := range nodes {
			w.kill(n)
		}
		began = time.Now()
		for _, n := range nodes {
			w.restart(n)
		}
		w.ready(w.leader())
		assert.Less(t, time.Since(began), backend.DefaultTTL/2, "a restart")
	})
}

func TestEmptyNodeSaysWhyItWaits(t *testing.T) {
	n := openEmpty(t, Config{BootstrapExpect: 1, BootstrapWait: time.Hour})
	require.ErrorContains(t, n.Ready(), "forms a new cluster 1h0m0s after its start (BootstrapWait, --bootstrap-wait)")
}
