package suite_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

func load(ways ...backend.Backend) *workload.Load {
	return &workload.Load{
		Seed: uint64(time.Now().UnixNano()), Clients: 8, Time: 3 * time.Second,
		TTL: 600 * time.Millisecond, Wait: 100 * time.Millisecond, Timeout: 300 * time.Millisecond,
		RenameEvery: 500 * time.Millisecond, Backends: ways, Pinned: len(ways),
	}
}

// judge runs a load and checks that its history passes. A busy host gets less done, so judge
// repeats the load until it has seen every kind of result.
func judge(t *testing.T, l *workload.Load) {
	t.Helper()
	for seen := map[string]int{}; !t.Failed(); l.Seed++ {
		l.Names = workload.Names("mixed", fmt.Sprintf("%d/", l.Seed)) // each history needs unused names
		judgeOnce(t, l, seen)
		if min(seen["acquire ok"], seen["acquire fail"], seen["release ok"], seen["inspect ok"]) >= 20 {
			return
		}
	}
}

// judgeOnce adds the results to seen.
func judgeOnce(t *testing.T, l *workload.Load, seen map[string]int) {
	t.Helper()
	record := history.NewRecorder()
	assert.NoError(t, l.Run(context.Background(), record))
	h, answered := record.History(), 0
	for i := range h {
		seen[fmt.Sprintf("%s %s", h[i].Kind, h[i].Status)]++
		if h[i].Status != history.Unknown && h[i].Code != history.Unavailable { // no positions without a leader
			answered++
		}
	}
	got := checker.Linearizable(h, time.Minute)
	t.Logf("seed %d: %v; %d operations in %d parts judged; %v", l.Seed, got.Verdict, got.Ops, got.Parts, seen)
	if got.Verdict != verdict.Pass {
		for _, f := range got.Findings {
			t.Errorf("got %v; want no finding", f)
		}
		keep(t, h)
	}
	if w := checker.Witnessed(h); w.Verdict != verdict.Pass || w.Ops < answered/2 {
		t.Errorf("the witness of %d of %d operations: %v", w.Ops, answered, w.Findings)
		keep(t, h)
	}
}

// keep saves a non-linearizable history and its report in a directory that outlives the test.
func keep(t *testing.T, h history.History) {
	t.Helper()
	dir, err := os.MkdirTemp("", "lockd-history-")
	require.NoError(t, err)
	require.NoError(t, jepsen.Check(h, time.Minute).Save(dir))
	t.Logf("kept in %s", dir)
}

func TestMemory(t *testing.T) {
	kit.Large(t)
	b := mem.New()
	defer b.Close()
	other := b.Another()
	defer other.Close()
	judge(t, load(b, other))
}

// Applications rely on the local leases of the Go client.
func TestEngine(t *testing.T) {
	kit.Large(t)
	machine := mem.New()
	defer machine.Close()
	resource := new(workload.Resource)
	e := workload.Engine{
		Resource: resource, Clock: history.HostClock, Work: 100 * time.Microsecond,
		Seed: 1, Clients: 6, Time: 3 * time.Second, TTL: 600 * time.Millisecond, Name: "resource",
		Open: func(int) (backend.Backend, error) { return machine.Another(), nil },
	}
	var leases []history.Hold
	for err := error(nil); len(leases) < 10 && err == nil; e.Time *= 2 { // a busy host gets less done
		leases, err = e.Run(context.Background())
		assert.NoError(t, err)
	}
	for _, f := range checker.MutualExclusion(leases) {
		t.Error(f)
	}
	tally, err := resource.Tally()
	if err != nil || tally.Taken < len(leases) || tally.Lost() > 0 {
		t.Errorf("%d leases; %v, %v", len(leases), tally, err)
	}
	t.Logf("%d leases; %v", len(leases), tally)
}

// Three nodes run in this process, on loopback.
func TestCluster(t *testing.T) {
	kit.Large(t)
	addresses, key := porttest.Addresses(t, 3), porttest.ClusterKey()
	var nodes []backend.Backend
	for i, address := range addresses {
		node, err := cluster.Open(cluster.Config{
			ID: fmt.Sprintf("n%d", i+1), DataDir: t.TempDir(), Listen: address, Join: addresses, BootstrapExpect: 3,
			ClusterKey: key,
		})
		require.NoError(t, err)
		t.Cleanup(func() { _ = node.Abort() })
		nodes = append(nodes, node.Serving())
	}
	client, err := lockapi.New(nodes[0], lockapi.Options{})
	require.NoError(t, err)
	ctx, done := context.WithTimeout(context.Background(), time.Minute)
	defer done()
	grant, err := client.Mutex("formed").Acquire(ctx) // waits for the cluster to form
	require.NoError(t, err)
	_ = grant.Release(ctx)
	_ = client.Close(ctx)
	judge(t, load(nodes...))
}

// saveFile creates a file with the output of write.
func saveFile(t *testing.T, name string, write func(io.Writer) error) {
	t.Helper()
	file, err := os.Create(name)
	if assert.NoError(t, err) {
		assert.NoError(t, errors.Join(write(file), file.Close()))
	}
}
