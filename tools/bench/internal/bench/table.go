package bench

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
)

// A Table compares contenders in several cases.
type Table struct {
	Name    string // matched by -only
	Title   string
	Columns []Column
	// Cases starts the servers that the table needs. They are stopped once it is printed.
	Cases func(ctx context.Context) ([]Case, error)
}

// A Column is one figure.
type Column struct {
	Name  string
	Ratio bool // add a column with the first contender's figure divided by this row's
}

// A Case is a workload and its contenders, the one of interest first.
type Case struct {
	Name       string
	Contenders []Contender
}

// A Contender is a row of a table. Measure returns one value per column.
type Contender struct {
	Name    string
	Measure func(ctx context.Context) ([]float64, error)
}

// Cycles returns a contender that runs plan against dial. Its figures are the cycles per second
// and, if the plan has a Counter, that counter's increase per cycle.
func (e *Env) Cycles(name string, plan loadgen.Plan, dial loadgen.Dial) Contender {
	plan.Prefix = "lock/"
	plan.Warmup = e.Duration / 4
	plan.Duration = e.Duration
	return Contender{name, func(ctx context.Context) ([]float64, error) {
		s, err := loadgen.Measure(ctx, plan, dial)
		return []float64{s.CyclesPerSecond, s.Counted / float64(s.Cycles)}, err
	}}
}

// Budget runs plan against dial. It returns the cycles per second, followed by each group's CPU
// time per cycle, in microseconds. groups is called once, after the warm-up.
func (e *Env) Budget(
	ctx context.Context, plan loadgen.Plan, dial loadgen.Dial, groups func() []Processes,
) ([]float64, error) {
	groups = sync.OnceValue(groups)
	var samples [][]float64
	var times []time.Time
	plan.Counter = func() float64 {
		var sample []float64
		for _, group := range groups() {
			sample = append(sample, group.CPUTime())
		}
		samples = append(samples, sample)
		times = append(times, time.Now())
		return 0
	}
	figures, err := e.Cycles("", plan, dial).Measure(ctx)
	if err != nil {
		return nil, err
	}
	figures = figures[:1]
	cycles := figures[0] * times[1].Sub(times[0]).Seconds()
	for i := range groups() {
		figures = append(figures, (samples[1][i]-samples[0][i])*1e6/cycles)
	}
	return figures, nil
}

// Print measures and prints the tables that -only selects.
func (e *Env) Print(ctx context.Context, tables ...Table) error {
	for _, t := range tables {
		if !e.Only.MatchString(t.Name) {
			continue
		}
		if err := e.print(ctx, &t); err != nil {
			return fmt.Errorf("%s: %w", t.Name, err)
		}
		e.stopClusters()
	}
	return nil
}

func (e *Env) print(ctx context.Context, t *Table) error {
	cases, err := t.Cases(ctx)
	if err != nil {
		return err
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 3, ' ', 0)
	fmt.Fprintf(w, "%s\t", t.Title)
	for _, column := range t.Columns {
		fmt.Fprintf(w, "\t%s", column.Name)
		if column.Ratio {
			fmt.Fprint(w, "\tfirst/this")
		}
	}
	for _, c := range cases {
		samples, err := Alternate(ctx, e.Rounds, c.Contenders...)
		if err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
		for i, contender := range c.Contenders {
			fmt.Fprintf(w, "\n%s\t%s", c.Name, contender.Name)
			for k, column := range t.Columns {
				own := samples[i].Figure(k)
				fmt.Fprintf(w, "\t%s", Format(Median(own)))
				if column.Ratio {
					fmt.Fprintf(w, "\t%s", Format(Ratio(samples[0].Figure(k), own)))
				}
			}
		}
	}
	fmt.Fprint(w, "\n\n")
	return w.Flush()
}

// Samples are one contender's figures, by round.
type Samples [][]float64

// Figure returns the values of the i-th figure, by round.
func (s Samples) Figure(i int) (values []float64) {
	for _, round := range s {
		values = append(values, round[i])
	}
	return values
}

// Alternate measures each contender once per round, in order.
func Alternate(ctx context.Context, rounds int, contenders ...Contender) ([]Samples, error) {
	samples := make([]Samples, len(contenders))
	for range rounds {
		for i, c := range contenders {
			figures, err := c.Measure(ctx)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", c.Name, err)
			}
			samples[i] = append(samples[i], figures)
		}
	}
	return samples, nil
}

// Median returns the middle value, or 0 if there are none.
func Median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[len(values)/2]
}

// Ratio returns the median of a[i]/b[i].
func Ratio(a, b []float64) float64 {
	ratios := make([]float64, len(a))
	for i := range a {
		ratios[i] = a[i] / b[i]
	}
	return Median(ratios)
}

// Format rounds x to three significant digits, but keeps all digits before the decimal point.
func Format(x float64) string {
	if x >= 99.95 {
		return fmt.Sprintf("%.0f", x)
	}
	return fmt.Sprintf("%#.3g", x)
}
