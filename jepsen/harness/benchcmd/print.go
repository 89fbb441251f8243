package benchcmd

import (
	"context"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/lockd-io/lockd/internal/cli"
)

// progress shows the progress of a row at a terminal, until stop.
func progress(ctx context.Context, w io.Writer, p plan) (stop func()) {
	begun, whole := time.Now(), p.Warmup+p.Duration
	return cli.Tell(ctx, w, func(ctx context.Context) {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		defer fmt.Fprint(w, "\r\x1b[K")
		for {
			fmt.Fprintf(w, "\r\x1b[K%d clients: %v of %v", p.Clients, time.Since(begun).Round(time.Second), whole)
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	})
}

const rowFormat = "%8s %7s %5s %10s %9s %9s %9s %9s %9s %9s %7s %8s %6s\n"

func printHead(w io.Writer) {
	fmt.Fprintf(w, rowFormat, "", "", "", "CYCLES", "ACQUIRE", "", "", "CYCLE", "", "", "", "", "")
	fmt.Fprintf(w, rowFormat, "CLIENTS", "STREAMS", "PROCS", "PER SECOND", "P50", "P99", "MAX", "P50", "P99", "MAX", "GAP MS", "FAIRNESS", "ERRORS")
}

func printRow(w io.Writer, r row) {
	fairness := "-"
	if r.Fairness.Ratio != nil {
		fairness = fmt.Sprintf("%.2f", *r.Fairness.Ratio)
	}
	cells := []any{fmt.Sprint(r.Clients), fmt.Sprint(r.Streams), fmt.Sprint(r.Processes), fmt.Sprintf("%.0f", r.CyclesPerSecond)}
	for _, s := range []percentiles{r.Acquire, r.Cycle} {
		cells = append(cells, threeDigits(s.P50), threeDigits(s.P99), threeDigits(s.Max))
	}
	fmt.Fprintf(w, rowFormat, append(cells, fmt.Sprint(r.LongestGap), fairness, fmt.Sprint(r.Errors))...)
}

// threeDigits shows a number of milliseconds with its unit. A lock of one machine takes
// microseconds, one of a cluster milliseconds.
func threeDigits(ms float64) string {
	d := time.Duration(math.Round(ms * float64(time.Millisecond)))
	digit := time.Nanosecond // the last to show
	for d >= 1000*digit {
		digit *= 10
	}
	return d.Round(digit).String()
}
