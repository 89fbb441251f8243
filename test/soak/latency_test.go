//go:build long

package soak

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

const (
	// probes is how often each operation is timed on each cluster.
	probes = 50
	// maxSlowdown is the highest ratio of the aged cluster's median latency to the new one's.
	maxSlowdown = 2.0
)

// compareLatencies fails if an operation is much slower than on a new cluster. The two clusters
// take turns, so other load on the host affects both alike. The workloads must have stopped.
func (c *cluster) compareLatencies(t *testing.T, workloads []*workload) {
	control := connect(t, startCluster(t, "control"))
	_, err := control.lockd.Mutex(heldThroughout).Acquire(t.Context())
	require.NoError(t, err)
	c.settle(t)
	control.settle(t)

	for i, fresh := range control.workloads() {
		aged := workloads[i]
		aged.takeLatency() // discards those that were measured under load
		for range probes {
			aged.runOnce(t)
			fresh.runOnce(t)
		}
		assert.Zero(t, fresh.failed, "failures of %s on the new cluster", fresh.name)
		got, want := aged.takeLatency(), fresh.takeLatency()
		t.Logf("%-18s %6.1f ms, and %.1f ms on a new cluster", aged.name, got, want)
		if !aged.readsHistories {
			assert.LessOrEqual(t, got/want, maxSlowdown, "%s slows down with age", aged.name)
		}
	}
}

// settle returns once all nodes run and the oldest leads, so that a request takes the same path in
// both clusters.
func (c *cluster) settle(t *testing.T) {
	for _, n := range c.nodes {
		if !n.Running() {
			require.NoError(t, n.Start())
		}
	}
	c.awaitReady(t)
	kit.WaitFor(t, "the oldest node to lead", func() bool {
		return c.nodes.Leader(t.Context()) == 0 || c.transfer(t.Context(), c.oldest) == nil
	})
}
