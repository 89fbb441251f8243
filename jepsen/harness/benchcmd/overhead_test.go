package benchcmd

import (
	"slices"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// BenchmarkOverhead shows what measuring costs: the difference between a cycle with the clocks,
// counts and checks of a bench and one without, over the lock machine in memory. The two take
// turns, so that a machine whose speed varies is as fast for both.
func BenchmarkOverhead(b *testing.B) {
	const turn = 1000 // cycles
	bench, err := openBench(b.Context(), plan{Clients: 1, Duration: time.Hour, Prefix: "overhead/"}, dialler(b))
	if err != nil {
		b.Fatal(err)
	}
	defer bench.close(b.Context())
	bench.phase.Store(int32(counting))
	c := bench.clients[0]
	ways := []func(){
		func() { bare(b, c.mutex) },
		func() { bench.runCycle(b.Context(), c) },
	}
	times := make([][]time.Duration, len(ways))
	for b.Loop() {
		for i, cycle := range ways {
			start := time.Now()
			for range turn {
				cycle()
			}
			times[i] = append(times[i], time.Since(start)/turn)
		}
	}
	for i := range times {
		slices.Sort(times[i])
	}
	median := len(times[0]) / 2
	b.ReportMetric(0, "ns/op") // of both together: it would only confuse
	b.ReportMetric(float64(times[0][median]), "ns/bare-cycle")
	b.ReportMetric(float64(times[1][median]-times[0][median]), "ns/measuring")
}

// bare is a cycle that nobody measures.
func bare(b *testing.B, m *lockapi.Mutex) {
	grant, err := m.Acquire(b.Context())
	if err == nil {
		err = grant.Release(b.Context())
	}
	if err != nil {
		b.Error(err)
	}
}
