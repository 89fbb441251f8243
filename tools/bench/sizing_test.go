package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Clients are charged neither for an empty node nor, in a failover, for their usual renewals.
func TestCostPerClient(t *testing.T) {
	empty := nodeUsage{leaderBytes: 30e6, leaderSeconds: 0.1, followerSeconds: 0.1}
	idle := nodeUsage{leaderBytes: 70e6, leaderSeconds: 0.6, followerSeconds: 0.4}
	failover := nodeUsage{followerSeconds: 1.8, accepted: 750}
	require.InDeltaSlice(t, []float64{80, 100, 2, 1.5}, perClient(empty, idle, failover, 500, 10*time.Second), 1e-6)
}
