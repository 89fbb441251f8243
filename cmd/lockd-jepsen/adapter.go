package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/jepsen"
)

// runAdapter tests an adapter's service under each selected fault.
func (f *jepsenFlags) runAdapter(ctx context.Context, flags *pflag.FlagSet, a *jepsen.Adapter, stdout io.Writer) error {
	if err := f.checkAdapter(flags, a); err != nil {
		return err
	}
	a.Seed, a.Dir = f.load.Seed, f.out
	if flags.Changed("ttl") {
		a.TTL = f.load.TTL
	}
	if !f.asJSON {
		fmt.Fprintf(stdout, "%s, TTL %v, seed %d. Each fault takes about %v.\n\n"+rowFormat, cli.Printable(a.Service()),
			a.TTL, a.Seed, 10*a.TTL, "FAULT", "VERDICT", "UPDATES", "LOST", "GAP", "OLD HOLDER NOTIFIED")
	}
	result, err := a.Run(ctx, func(r jepsen.Trial) {
		if !f.asJSON {
			printTrial(stdout, r)
		}
	})
	if err != nil {
		return cli.Error(cli.ExitFailure, fmt.Errorf("--client: %w", err))
	}
	return f.reportTrials(stdout, result)
}

func (f *jepsenFlags) checkAdapter(flags *pflag.FlagSet, a *jepsen.Adapter) error {
	if err := rejectFlags(flags, "an adapter", "time", "prefix", "endpoints"); err != nil {
		return err
	}
	if err := a.Supported(); err != nil {
		return cli.Error(cli.ExitFailure, fmt.Errorf("start the servers of %s: %w", cli.Printable(a.Service()), err))
	}
	if entries, _ := os.ReadDir(f.out); len(entries) > 0 {
		return cli.Usagef("--out %s: the directory is not empty", f.out)
	}
	if jepsen.Faults(a.Only) == nil {
		return cli.Usagef("--only %s: matches none of %s", f.only, strings.Join(jepsen.Faults(nil), ", "))
	}
	return nil
}

const rowFormat = "%-17s  %-18s  %7s  %5s  %6s  %s\n"

func printTrial(w io.Writer, r jepsen.Trial) {
	if r.Verdict == jepsen.NotRun {
		fmt.Fprintf(w, "%-17s  %s: %s\n", r.Fault, r.Verdict, r.Reason)
		return
	}
	verdict := string(r.Verdict)
	if r.Fenced && (r.Verdict == jepsen.Broken || r.Verdict == jepsen.LateWrite) {
		verdict += ", fenced"
	}
	fmt.Fprintf(w, rowFormat, r.Fault, verdict, fmt.Sprint(r.Updates), fmt.Sprint(r.Lost),
		fmt.Sprintf("%.1f s", float64(r.GapMillis)/1000), r.Notice())
}

const lateWriteNote = `
A late write is not a bug in the lock: no lock with a TTL can stop an update that
has started. To prevent it, make the resource check fencing tokens.
`

// reportTrials prints the timelines and the worst verdict. It returns an error if the service is
// broken or stalled, or if nothing was tested.
func (f *jepsenFlags) reportTrials(w io.Writer, result jepsen.AdapterResult) (err error) {
	counts := map[jepsen.TrialVerdict]int{}
	for _, r := range result.Trials {
		counts[r.Verdict]++
		if !f.asJSON && r.Reason != "" && r.Verdict != jepsen.NotRun {
			fmt.Fprintf(w, "\n%s\n", strings.Join(append([]string{r.Fault + ": " + r.Reason}, r.Timeline...), "\n  "))
		}
	}
	if !f.asJSON && counts[jepsen.LateWrite] > 0 {
		fmt.Fprint(w, lateWriteNote)
	}
	var summary []string
	for _, v := range jepsen.TrialVerdicts() {
		if counts[v] > 0 {
			summary = append(summary, fmt.Sprint(counts[v], " ", v))
		}
	}
	if f.asJSON {
		err = json.NewEncoder(w).Encode(result)
	} else {
		_, err = fmt.Fprintf(w, "\n%s: %s\n", result.Verdict, strings.Join(summary, ", "))
	}
	if err == nil && !result.Passed() {
		return cli.Error(cli.ExitFailure, errors.New("the service did not pass: "+string(result.Verdict)))
	}
	return err
}
