package loadgen

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// BenchmarkOverhead reports the cost of measuring: the difference between a cycle with the
// generator's clocks, counters and checks and a bare one, on the in-memory backend. The two
// alternate, so variations in host speed affect both equally.
func BenchmarkOverhead(b *testing.B) {
	const batch = 1000 // cycles
	g, err := Open(b.Context(), Plan{Clients: 1, Duration: time.Hour, Prefix: "overhead/"}, Backend(memBackends(b)))
	require.NoError(b, err)
	defer g.close(b.Context())
	g.phase.Store(counting)
	c := g.clients[0]
	variants := []func(){
		func() { _ = c.mutex.Cycle(b.Context()) },
		func() { g.runCycle(b.Context(), c) },
	}
	times := make([][]time.Duration, len(variants))
	for b.Loop() {
		for i, cycle := range variants {
			start := time.Now()
			for range batch {
				cycle()
			}
			times[i] = append(times[i], time.Since(start)/batch)
		}
	}
	for i := range times {
		slices.Sort(times[i])
	}
	median := len(times[0]) / 2
	b.ReportMetric(0, "ns/op") // would cover both variants
	b.ReportMetric(float64(times[0][median]), "ns/bare-cycle")
	b.ReportMetric(float64(times[1][median]-times[0][median]), "ns/measuring")
}
