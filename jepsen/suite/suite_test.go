//go:build root

package suite_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/test/kit/servers"
)

var (
	seed      = flag.Uint64("seed", 0, "seed for faults and clients; 0 picks a random one")
	duration  = flag.Duration("duration", 150*time.Second, "how long each workload runs")
	hours     = flag.Float64("hours", 0, "repeat all workloads with successive seeds for this many hours")
	nodeCount = flag.Int("nodes", 3, "initial number of nodes")
	logStores = flag.String("log-store", "", "comma-separated log stores, which the nodes get in turn")
	only      = flag.String("only", "", "regexp of the faults to inject")
	clients   = flag.String("clients", "", "regexp of the clients of together, background, loss, dns-name and outage")
	lockd     = flag.String("lockd", "", "lockd binary to test; built from this tree if empty")
	reportDir = flag.String("report", "", "directory for histories, logs and reports; a temporary one if empty")
	enough    = flag.Bool("enough", false, "fail if the run falls short of the minimums for a full run")
)

// TestSuite runs clients while injecting faults into the cluster. The history must be linearizable,
// the nodes must agree, and the cluster must recover when the faults end.
func TestSuite(t *testing.T) {
	chooseSeed()
	dir := *reportDir
	if dir == "" {
		dir = t.TempDir()
	}
	binary := lockdBinary(t)
	ctx, done := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer done()
	defer failIfInterrupted(ctx, t)
	workloads := workload.Workloads()
	for _, p := range protocols {
		workloads = append(workloads, p.workload)
	}
	for _, s := range settings {
		workloads = append(workloads, s.name)
	}
	checkSelection(t, append([]string{"pauses", "local", "fleet"}, workloads...))
	var all testbed.Figures
	began := time.Now()
	for round := 0; ctx.Err() == nil; round++ {
		for i, name := range workloads {
			if ctx.Err() != nil {
				break
			}
			where := filepath.Join(dir, name)
			if *hours > 0 {
				where = filepath.Join(dir, fmt.Sprint(*seed), name)
			}
			good := t.Run(name, func(t *testing.T) {
				run := trial{t: t, dir: where, binary: binary, workload: name, number: i}
				run.withFaults(ctx, &all)
			})
			if good && *hours > 0 { // a long run keeps only what failed
				assert.NoError(t, os.RemoveAll(where))
			}
		}
		t.Logf("%v: %v", time.Since(began).Round(time.Second), &all)
		if time.Since(began).Hours() >= *hours {
			break
		}
		*seed++
	}
	if *enough && ctx.Err() == nil {
		checkEnough(t, &all)
	}
}

// failIfInterrupted fails a run that has left out workloads. A run of -hours can be ended early.
func failIfInterrupted(ctx context.Context, t *testing.T) {
	if ctx.Err() != nil && *hours == 0 {
		t.Error("the run was interrupted, want every workload to finish")
	}
}

// checkSelection fails if -run selects no workload, which go test would report as a success.
func checkSelection(t *testing.T, workloads []string) {
	levels := strings.Split(flag.Lookup("test.run").Value.String(), "/")
	if len(levels) > 1 && !slices.ContainsFunc(workloads, regexp.MustCompile(levels[1]).MatchString) {
		t.Fatalf("no workload matches %q: choose from %v", levels[1], workloads)
	}
}

// chooseSeed picks a random seed if none was given.
func chooseSeed() {
	if *seed == 0 {
		*seed = uint64(time.Now().UnixNano()) >> 12
	}
}

func lockdBinary(t *testing.T) string {
	t.Helper()
	if *lockd != "" {
		return *lockd
	}
	return servers.Program(t)
}

// chooseLogStores applies -log-store.
func chooseLogStores(r *testbed.Rig) {
	if *logStores != "" {
		r.UseLogStores(strings.Split(*logStores, ",")...)
	}
}

// possibleFaults returns the faults that -only selects and this host supports, and logs the others.
func possibleFaults(t *testing.T, run *testbed.Trial) []testbed.Fault {
	t.Helper()
	pattern, err := regexp.Compile(*only)
	require.NoError(t, err)
	faults, err := run.SelectFaults(pattern)
	require.NoError(t, err, "-only")
	for _, line := range run.NotTried() {
		t.Log("NOT TRIED:", line)
	}
	return faults
}

func awaitReady(t *testing.T, r *testbed.Rig) {
	t.Helper()
	ctx, done := context.WithTimeout(context.Background(), time.Minute)
	defer done()
	require.NoError(t, r.Ready(ctx))
}
