//go:build root

package suite_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/jepsen/workload"
)

// faultsBesidePauses are the cluster faults of TestPauses. They make sessions and local leases
// expire.
var faultsBesidePauses = []string{"leader-pause", "leader-kill", "leader-unreachable"}

// TestPauses pauses application processes while they hold the lock and resumes them when another
// process might hold it. No two may consider their leases valid at the same time, and the resource
// that checks fencing tokens must not lose updates. The unfenced resource must lose some: otherwise
// no pause hit a critical moment and the run proves nothing.
func TestPauses(t *testing.T) {
	chooseSeed()
	t.Run("pauses", runPauses)
}

func runPauses(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "pauses")
	if *reportDir != "" {
		dir = filepath.Join(*reportDir, "pauses")
	}
	require.NoError(t, os.MkdirAll(dir, 0o700))
	r, err := testbed.New(dir, lockdBinary(t), 3)
	require.NoError(t, err)
	chooseLogStores(r)
	defer func() { assert.NoError(t, r.Close()) }()
	faults := possibleFaults(t, &testbed.Trial{Rig: r})
	if *only == "" {
		faults = slices.DeleteFunc(faults, func(f testbed.Fault) bool { return !slices.Contains(faultsBesidePauses, f.Name) })
	}
	require.NoError(t, r.Start())
	awaitReady(t, r)

	resource, l := serveResource(t)
	pool := startPausedClients(t, r, dir, l.Addr().String(), func() int {
		tally, _ := resource.Tally() // cannot fail for a local resource
		return tally.AtWork
	})
	ended := make(chan int, 1)
	go func() { ended <- injectFaults(t, r, faults) }()
	pool.run()
	injected := <-ended
	awaitReady(t, r)
	pool.wait()

	leases := pool.leases()
	for _, finding := range checker.MutualExclusion(leases) {
		t.Error(finding)
	}
	tally, err := resource.Tally()
	require.NoError(t, err)
	t.Logf("seed %d: %v; %d leases of %d applications judged; %s; %d cluster faults",
		*seed, tally, len(leases), pool.clients(), pool.summary(), injected)
	if tally.Lost() > 0 {
		t.Errorf("the fenced resource lost %d of %d updates", tally.Lost(), tally.Taken)
	}
	if tally.TwinLost() == 0 || tally.Refused == 0 {
		t.Error("no pause fell between a check of the lock and a write: the run proves nothing; run it for longer")
	}
}

// serveResource serves a resource to other processes until the test ends.
func serveResource(t *testing.T) (*workload.Resource, net.Listener) {
	t.Helper()
	l, err := workload.Listen(filepath.Join(t.TempDir(), "resource"))
	require.NoError(t, err)
	resource, served := new(workload.Resource), make(chan error, 1)
	go func() { served <- resource.Serve(l) }()
	t.Cleanup(func() {
		_ = l.Close()
		assert.NoError(t, <-served)
	})
	return resource, l
}

// injectFaults injects cluster faults until shortly before the end and returns their number.
func injectFaults(t *testing.T, r *testbed.Rig, faults []testbed.Fault) int {
	some := *duration - calmEnd
	ctx, done := context.WithTimeout(context.Background(), some)
	defer done()
	n := testbed.Nemesis{Rig: r, Faults: faults, Seed: *seed, FaultMax: 3 * time.Second, PauseMax: 12 * time.Second,
		Log: func(text string) { t.Log(text) }}
	events, err := n.Run(ctx, some)
	assert.NoError(t, err, "the nemesis")
	for _, e := range events {
		assert.False(t, e.NoElection, "%s caused no election", e.Fault)
	}
	return len(events)
}
