//go:build root

package system

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// largeState is small by default, so that the test is quick.
var largeState = flag.Int("state", 16, "MiB of state in TestSnapshotWhileANodeIsDown")

// One node is down, and another is so far behind that it needs a full snapshot. The leader keeps
// its leadership during the install, although only the installing node can confirm it, and locking
// then resumes.
func TestSnapshotWhileANodeIsDown(t *testing.T) {
	kit.Large(t)
	// A stall of a busy host must not cause an election, so the timeout is long. Only the nightly
	// -state=200 takes longer than that to install; at the default size, this tests the install
	// itself. TestLeaderStaysWhileAFollowerInstallsASnapshot in package cluster forces the long
	// case.
	const heartbeatTimeout = "3s"
	c := startCluster(t, "--log-level", "info", "--snapshot-bytes", fmt.Sprint(*largeState<<20/4*3),
		"--trailing-logs", "1", "--heartbeat-timeout", heartbeatTimeout)
	leader, others := c.leader(), c.followers()
	behind, down := others[0], others[1]
	behind.Kill()
	last := statusOf(t, leader.Address).AppliedIndex
	start := time.Now()
	holdMany(t, c, *largeState<<20)
	t.Logf("%d MiB of names are held after %v", *largeState, time.Since(start).Round(time.Second))
	snapshots := func(n *node) int {
		found, err := filepath.Glob(filepath.Join(n.DataDir(), "snapshots", "*"))
		require.NoError(t, err)
		return len(found)
	}
	// A large snapshot takes many seconds, during which the node could still catch up from the log.
	kit.WaitFor(t, "the leader has compacted its log", func() bool { return leader.hasSnapshot(last + 20) })
	before := statusOf(t, leader.Address)

	installed := snapshots(behind)
	start = time.Now()
	behind.boot()
	kit.WaitFor(t, "the snapshot arrives", func() bool { return snapshots(behind) > installed })
	down.Kill()
	deadline := start.Add(10 * time.Minute) // a large one takes longer than waitTimeout
	for behind.logged("snapshot restored") == 0 {
		require.True(t, behind.Running(), "the snapshot was not installed")
		require.Less(t, time.Now(), deadline, "the snapshot was not installed")
		time.Sleep(50 * time.Millisecond)
	}
	took := time.Since(start)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	_, err := openClient(t, c).Mutex("after").Acquire(ctx)
	require.NoError(t, err)
	after := statusOf(t, leader.Address)
	t.Logf("installed %v after the start of the node; most memory: leader %s, installing node %s",
		took.Round(10*time.Millisecond), peak(t, leader), peak(t, behind))
	if after.Leader != before.Leader || after.Term != before.Term {
		t.Errorf("%s led in term %d before, %s in term %d after", before.Leader, before.Term, after.Leader, after.Term)
	}
	if n := behind.logged("snapshot restored"); n != 1 {
		t.Errorf("it was installed %d times", n)
	}
}

// holdMany acquires and holds locks whose names total the given size.
func holdMany(t *testing.T, c *cluster, bytes int) {
	t.Helper()
	const perAcquire, perSession = api.SpecsMax * api.NameSizeMax, api.SessionHoldsMax / 2 / api.SpecsMax
	acquires := bytes / perAcquire
	var clients sync.WaitGroup
	defer clients.Wait()
	for first := 0; first < acquires; first += perSession {
		client, err := lockapi.Open(t.Context(), "lockd://"+c.endpoints(), lockapi.Options{TTL: time.Hour})
		require.NoError(t, err)
		for worker := range 4 {
			clients.Go(func() {
				for i := first + worker; i < min(first+perSession, acquires); i += 4 {
					if _, err := client.All(longNames(fmt.Sprint(i, "/"))...).Acquire(t.Context()); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
	}
}

// peak returns a node's peak memory use.
func peak(t *testing.T, n *node) string {
	t.Helper()
	status := readFile(t, fmt.Sprintf("/proc/%d/status", n.PID()))
	return regexp.MustCompile(`VmHWM:\s+(.*)`).FindStringSubmatch(status)[1]
}
