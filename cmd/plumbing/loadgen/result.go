package loadgen

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// A Result holds the raw counts of a run. Workers send it as JSON.
type Result struct {
	Streams   int
	Processes int
	Contended bool
	Elapsed   time.Duration // of the counting phase; shorter than planned if interrupted
	Acquire   *histogram
	Cycle     *histogram
	Ends      *timeline // when cycles completed
	Cycles    []uint64  // per client
	Counted   float64   // increase of Plan.Counter
	Errors    uint64    // failed acquires and releases, including the warm-up

	FirstError string // "" if none
	Violation  string // the first violated guarantee; "" if none
}

// merge adds the result of another process in the same run.
func (r *Result) merge(other *Result) {
	r.Streams += other.Streams
	r.Processes += other.Processes
	r.Elapsed = max(r.Elapsed, other.Elapsed)
	r.Acquire.Merge(other.Acquire)
	r.Cycle.Merge(other.Cycle)
	r.Ends.merge(other.Ends)
	r.Cycles = append(r.Cycles, other.Cycles...)
	r.Errors += other.Errors
	r.FirstError = cmp.Or(r.FirstError, other.FirstError)
	r.Violation = cmp.Or(r.Violation, other.Violation)
}

// A Summary condenses a Result. Its JSON form is the output of lockd bench --json.
type Summary struct {
	Clients         int         `json:"clients"`
	Streams         int         `json:"streams"`
	Processes       int         `json:"processes"`
	Contended       bool        `json:"contended"`
	Seconds         float64     `json:"seconds"`
	Cycles          uint64      `json:"cycles"`
	CyclesPerSecond float64     `json:"cycles_per_second"`
	Acquire         Percentiles `json:"acquire_ms"`
	Cycle           Percentiles `json:"cycle_ms"`
	LongestGap      int64       `json:"longest_gap_ms"` // longest time in which no cycle completed
	Fairness        Fairness    `json:"fairness"`
	Errors          uint64      `json:"errors"`
	FirstError      string      `json:"first_error,omitempty"`
	Counted         float64     `json:"-"` // increase of Plan.Counter
}

// Percentiles are latencies in milliseconds.
type Percentiles struct {
	P50 float64 `json:"p50"`
	P99 float64 `json:"p99"`
	Max float64 `json:"max"`
}

// Fairness compares the clients' cycle counts. Ratio is Most/Fewest, or nil if Fewest is 0.
type Fairness struct {
	Fewest uint64   `json:"fewest"`
	Most   uint64   `json:"most"`
	Ratio  *float64 `json:"ratio"`
}

// Summary computes the rates and percentiles.
func (r *Result) Summary() Summary {
	s := Summary{
		Clients: len(r.Cycles), Streams: r.Streams, Processes: r.Processes, Contended: r.Contended,
		Seconds: r.Elapsed.Seconds(), Cycles: r.Cycle.Count(),
		Acquire: r.Acquire.percentiles(), Cycle: r.Cycle.percentiles(),
		LongestGap: r.Ends.longestGap(r.Elapsed).Milliseconds(),
		Errors:     r.Errors, FirstError: r.FirstError, Counted: r.Counted,
	}
	if r.Elapsed > 0 {
		s.CyclesPerSecond = float64(s.Cycles) / r.Elapsed.Seconds()
	}
	if len(r.Cycles) > 0 {
		s.Fairness = Fairness{Fewest: slices.Min(r.Cycles), Most: slices.Max(r.Cycles)}
	}
	if f := &s.Fairness; f.Fewest > 0 {
		f.Ratio = new(float64(f.Most) / float64(f.Fewest))
	}
	return s
}

func (h *histogram) percentiles() Percentiles {
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	return Percentiles{ms(h.Quantile(0.5)), ms(h.Quantile(0.99)), ms(h.Max())}
}

// ThreeDigits formats milliseconds with a suitable unit: host-local locks take microseconds, and
// cluster locks take milliseconds.
func ThreeDigits(ms float64) string {
	d := time.Duration(math.Round(ms * float64(time.Millisecond)))
	digit := time.Nanosecond // the least significant digit to show
	for d >= 1000*digit {
		digit *= 10
	}
	return d.Round(digit).String()
}
