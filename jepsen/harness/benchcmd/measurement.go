package benchcmd

import (
	"cmp"
	"slices"
	"time"
)

// A measurement is the result of a run. Workers send it as JSON.
type measurement struct {
	Streams   int
	Processes int
	Contended bool
	Elapsed   time.Duration // time that counts; less than planned if the run was interrupted
	Acquire   *histogram
	Cycle     *histogram
	Ends      *timeline // of cycles
	Cycles    []uint64  // of each client
	Errors    uint64    // of acquires and releases, the warm-up's included

	FirstError string // "" if there was none
	Violation  string // of the locks' guarantees; "" if there was none
}

// Merge adds the measurement of another process in the same run.
func (m *measurement) Merge(other *measurement) {
	m.Streams += other.Streams
	m.Processes += other.Processes
	m.Elapsed = max(m.Elapsed, other.Elapsed)
	m.Acquire.Merge(other.Acquire)
	m.Cycle.Merge(other.Cycle)
	m.Ends.merge(other.Ends)
	m.Cycles = append(m.Cycles, other.Cycles...)
	m.Errors += other.Errors
	m.FirstError = cmp.Or(m.FirstError, other.FirstError)
	m.Violation = cmp.Or(m.Violation, other.Violation)
}

// A row is the summary of a measurement, for people and scripts.
type row struct {
	Clients         int         `json:"clients"`
	Streams         int         `json:"streams"`
	Processes       int         `json:"processes"`
	Contended       bool        `json:"contended"`
	Seconds         float64     `json:"seconds"`
	Cycles          uint64      `json:"cycles"`
	CyclesPerSecond float64     `json:"cycles_per_second"`
	Acquire         percentiles `json:"acquire_ms"`
	Cycle           percentiles `json:"cycle_ms"`
	LongestGap      int64       `json:"longest_gap_ms"` // without the end of a cycle, in whole ms
	Fairness        fairness    `json:"fairness"`
	Errors          uint64      `json:"errors"`
	FirstError      string      `json:"first_error,omitempty"`
}

// percentiles are of durations, in milliseconds.
type percentiles struct {
	P50 float64 `json:"p50"`
	P99 float64 `json:"p99"`
	Max float64 `json:"max"`
}

// fairness compares the cycles of the clients. Ratio is Most divided by Fewest, and nil if
// a client had none.
type fairness struct {
	Fewest uint64   `json:"fewest"`
	Most   uint64   `json:"most"`
	Ratio  *float64 `json:"ratio"`
}

func (m *measurement) Row() row {
	r := row{
		Clients: len(m.Cycles), Streams: m.Streams, Processes: m.Processes, Contended: m.Contended,
		Seconds: m.Elapsed.Seconds(), Cycles: m.Cycle.Count(),
		Acquire: percentilesOf(m.Acquire), Cycle: percentilesOf(m.Cycle),
		LongestGap: m.Ends.longestGap(m.Elapsed).Milliseconds(),
		Errors:     m.Errors, FirstError: m.FirstError,
	}
	if m.Elapsed > 0 {
		r.CyclesPerSecond = float64(r.Cycles) / m.Elapsed.Seconds()
	}
	if len(m.Cycles) > 0 {
		r.Fairness = fairness{Fewest: slices.Min(m.Cycles), Most: slices.Max(m.Cycles)}
	}
	if f := &r.Fairness; f.Fewest > 0 {
		f.Ratio = new(float64(f.Most) / float64(f.Fewest))
	}
	return r
}

func percentilesOf(h *histogram) percentiles {
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	return percentiles{ms(h.Quantile(0.5)), ms(h.Quantile(0.99)), ms(h.Max())}
}
