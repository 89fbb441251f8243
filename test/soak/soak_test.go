//go:build long

package soak

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	duration = flag.Duration("duration", 2*time.Hour, "how long TestSoak runs")
	pace     = flag.Float64("pace", 1, "multiplies the load; a shorter run needs more to fill the histories")
	growth   = flag.Bool("growth", true, "judge growth and latency, which needs full histories")
	output   = flag.String("output", "../../bin/soak", "directory for samples, logs and profiles")
)

// heldThroughout is a lock that must survive every fault.
const heldThroughout = "held-throughout"

func TestSoak(t *testing.T) {
	require.GreaterOrEqual(t, *duration, time.Minute, "-duration must be at least 1m, and -pace positive")
	require.Positive(t, *pace, "-duration must be at least 1m, and -pace positive")
	c := connect(t, startCluster(t, "aged"))
	held, err := c.lockd.Mutex(heldThroughout).Acquire(t.Context())
	require.NoError(t, err)

	stopStandbys := c.holdThroughout(t)
	defer stopStandbys()
	workloads, rivals := c.workloads(), c.rivals()
	running, stop := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	defer workers.Wait()
	defer stop()
	for _, w := range workloads {
		workers.Go(func() { w.run(running, t, c.load.RLocker()) })
	}
	for _, w := range rivals {
		workers.Go(func() { w.run(running, t, new(sync.Mutex)) }) // a pause of the load must not wait for them
	}
	all := c.series(t)
	samples := c.age(t, all, workloads)
	stop()
	workers.Wait()
	if *growth {
		c.compareLatencies(t, workloads)
	}

	if !held.Valid() {
		t.Error("the first lock was lost")
	}
	for _, w := range slices.Concat(workloads, rivals) {
		t.Logf("%-18s %7d operations, %d failed", w.name, w.done, w.failed)
		if w.failed > w.done/100 || w.failed > 0 && !w.mightFail {
			t.Errorf("%s: too many operations failed", w.name)
		}
	}
	final := c.scrape(t)
	for _, name := range []string{"entries_total", "leader_changes_total", `snapshots_total{kind="taken"}`} {
		t.Logf("%s: %.0f", name, final("lockd_"+name))
		require.Greater(t, final("lockd_"+name), float64(1), name)
	}
	require.Zero(t, final("lockd_panics_total"), "the node has panicked")
	if *growth {
		checkGrowth(t, all, samples)
	}
}

func checkGrowth(t *testing.T, all []series, samples map[string][]float64) {
	for _, s := range all {
		earlier, later := levels(samples[s.name])
		t.Logf("%-18s %9.1f %9.1f", s.name, earlier, later)
		if s.tolerance.exceeded(earlier, later) {
			t.Errorf("%s keeps growing", s.name)
		}
	}
}

// age injects faults for the whole duration, and returns the samples of each series. It also
// writes them to samples.csv, along with the workloads' latencies.
func (c *cluster) age(t *testing.T, all []series, workloads []*workload) map[string][]float64 {
	table := createOutput(t, "samples.csv")
	fmt.Fprint(table, "minutes")
	for _, s := range all {
		fmt.Fprint(table, ",", s.name)
	}
	for _, w := range workloads {
		fmt.Fprint(table, ",", w.name, "_ms")
	}
	fmt.Fprintln(table)

	const samplesPerFault = int(faultInterval / sampleInterval)
	samples := make(map[string][]float64)
	faults := c.faults(t)
	count := int(*duration / sampleInterval)
	ticks := time.Tick(sampleInterval)
	began := time.Now()
	for i := range count {
		<-ticks
		c.checkAlarm(t)
		m := c.scrape(t)
		fmt.Fprintf(table, "%.2f", time.Since(began).Minutes())
		for _, s := range all {
			value := s.measure(m)
			samples[s.name] = append(samples[s.name], value)
			fmt.Fprintf(table, ",%.2f", value)
		}
		for _, w := range workloads {
			fmt.Fprintf(table, ",%.2f", w.takeLatency())
		}
		fmt.Fprintln(table)
		if i == count/2 {
			c.saveHeapProfile(t, "heap-middle.pprof")
		}
		if i%samplesPerFault == 0 {
			faults[i/samplesPerFault%len(faults)]()
		}
	}
	c.saveHeapProfile(t, "heap-end.pprof")
	return samples
}

func (c *cluster) saveHeapProfile(t *testing.T, name string) {
	_, err := createOutput(t, name).Write(c.heapProfile(t, 0))
	require.NoError(t, err)
}
