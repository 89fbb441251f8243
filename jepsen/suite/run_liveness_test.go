//go:build root

package suite_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
)

// checkLiveness runs after the clients have exited and the faults have ended. Every node must serve
// requests, no session, hold or waiter may remain, and the nodes' journals must agree.
func (run *trial) checkLiveness() checker.Journals {
	t := run.t
	awaitReady(t, run.rig)
	ctx, done := context.WithTimeout(context.Background(), time.Minute)
	defer done()
	for _, n := range run.rig.Nodes {
		out, err := run.rig.Lockd(ctx, "run", "--endpoints", n.Address, "--wait", "20s", "served/"+n.ID, "--",
			"true").CombinedOutput()
		if err != nil {
			t.Errorf("without faults, %s does not serve: %v: %s", n.ID, err, out)
		}
	}
	for _, n := range run.rig.Nodes {
		for !run.isIdle(ctx, n) && ctx.Err() == nil {
			time.Sleep(100 * time.Millisecond)
		}
	}
	if ctx.Err() != nil {
		t.Errorf("locks, waiters or sessions remain after their clients exited")
	}
	readers := make(map[string]io.Reader)
	for _, n := range run.rig.Nodes {
		file, err := os.Open(n.Journal)
		require.NoError(t, err)
		defer file.Close()
		readers[n.ID] = file
	}
	agreed, err := checker.CompareJournals(readers)
	require.NoError(t, err)
	if agreed.Verdict != checker.Pass {
		t.Errorf("the nodes' journals: %v %v", agreed.Verdict, agreed.Findings)
	}
	return agreed
}

// isIdle reports whether a node has no hold, no waiter, and no session of a client.
func (run *trial) isIdle(ctx context.Context, n *testbed.Node) bool {
	out, err := run.rig.Get(ctx, n, "/metrics").Output()
	if err != nil {
		return false
	}
	gauges := []string{"lockd_grants", "lockd_waiters", "lockd_sessions"}
	if protocolOf(run.workload) != nil || slices.Contains([]string{together, loss, background, slewDaemon}, run.workload) {
		gauges = gauges[:2] // each node keeps a session for these clients' commands
	}
	for _, gauge := range gauges {
		if !strings.Contains(string(out), fmt.Sprintf("\n%s 0\n", gauge)) {
			return false
		}
	}
	return true
}
