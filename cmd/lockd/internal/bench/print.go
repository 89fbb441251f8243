package bench

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
)

// progress shows a progress line on a terminal until stop is called.
func progress(ctx context.Context, w io.Writer, p loadgen.Plan) (stop func()) {
	began, total := time.Now(), p.Warmup+p.Duration
	return cli.ShowProgress(ctx, w, func(ctx context.Context) {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		defer fmt.Fprint(w, "\r\x1b[K")
		for {
			fmt.Fprintf(w, "\r\x1b[K%d clients: %v of %v", p.Clients, time.Since(began).Round(time.Second), total)
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	})
}

const rowFormat = "%8s %7s %5s %10s %9s %9s %9s %9s %9s %9s %7s %8s %6s\n"

func printHeader(w io.Writer) {
	fmt.Fprintf(w, rowFormat, "", "", "", "CYCLES", "ACQUIRE", "", "", "CYCLE", "", "", "", "", "")
	fmt.Fprintf(w, rowFormat, "CLIENTS", "STREAMS", "PROCS", "PER SECOND", "P50", "P99", "MAX", "P50", "P99", "MAX",
		"GAP MS", "FAIRNESS", "ERRORS")
}

func printRow(w io.Writer, r loadgen.Summary) {
	fairness := "-"
	if r.Fairness.Ratio != nil {
		fairness = fmt.Sprintf("%.2f", *r.Fairness.Ratio)
	}
	cells := []any{fmt.Sprint(r.Clients), fmt.Sprint(r.Streams), fmt.Sprint(r.Processes),
		fmt.Sprintf("%.0f", r.CyclesPerSecond)}
	for _, s := range []loadgen.Percentiles{r.Acquire, r.Cycle} {
		cells = append(cells, loadgen.ThreeDigits(s.P50), loadgen.ThreeDigits(s.P99), loadgen.ThreeDigits(s.Max))
	}
	fmt.Fprintf(w, rowFormat, append(cells, fmt.Sprint(r.LongestGap), fairness, fmt.Sprint(r.Errors))...)
}
