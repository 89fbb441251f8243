package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen"
)

type adapterFlags struct {
	programFlags
	ttl time.Duration
	out string
}

func newAdapter() *cobra.Command {
	var f adapterFlags
	command := &cobra.Command{
		Use:   "adapter PROGRAM",
		Short: "Test any other lock service under faults",
		Long: `  lockd-jepsen adapter 'python3 adapter.py' --only 'pause|kill'
  sudo lockd-jepsen adapter 'python3 adapter.py'

adapter starts a lock service, and pauses and kills the lock's holder. With
root, it also injects server crashes, packet loss, clock jumps and disk faults.
A lock that is not granted again after a fault is stalled, which exits with 1.

PROGRAM is a shell command that wraps the service's client, in any language.
To write one, see
` + docs.At + `docs/reference/jepsen-adapters.md

` + exitCodesHelp,
		RunE: func(command *cobra.Command, args []string) error { return f.runProgram(command, args[0], f.run) },
	}
	flags := command.Flags()
	f.addProgramFlags(flags, "faults")
	flags.DurationVar(&f.ttl, "ttl", 2*time.Second, "the lock's TTL; each fault takes about ten")
	flags.StringVar(&f.out, "out", "", "write the logs to an empty `DIR` (default: discard them)")
	return command
}

// run tests an adapter's service under each selected fault.
func (f *adapterFlags) run(ctx context.Context, command *cobra.Command) error {
	if err := f.check(); err != nil {
		return err
	}
	return withSweeper(func() error { return f.test(ctx, command.OutOrStdout()) })
}

func (f *adapterFlags) test(ctx context.Context, stdout io.Writer) error {
	a, err := jepsen.NewAdapter(ctx, f.program...)
	if errors.Is(err, jepsen.ErrNotAdapter) {
		return cli.Usagef("%w: if it drives a lockd client, use lockd-jepsen client", err)
	}
	if err != nil {
		return err
	}
	if err := a.Supported(); err != nil {
		return fmt.Errorf("start the servers of %s: %w", cli.Printable(a.Service()), err)
	}
	a.Only = f.only
	a.Seed = f.seed
	a.Dir = f.out
	a.TTL = f.ttl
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
		return err
	}
	if f.asJSON {
		err = json.NewEncoder(stdout).Encode(result)
	} else {
		err = printReasons(stdout, result)
	}
	if err != nil {
		return err
	}
	return verdictError(result.Verdict)
}

func (f *adapterFlags) check() error {
	if entries, _ := os.ReadDir(f.out); len(entries) > 0 {
		return cli.Usagef("--out %s: the directory must be empty", f.out)
	}
	if jepsen.Faults(f.only) == nil {
		return cli.Usagef("--only %s: matches none of %s", f.only, strings.Join(jepsen.Faults(nil), ", "))
	}
	if err := cli.CheckTTL(f.ttl); err != nil {
		return err
	}
	return createOut(f.out)
}

const rowFormat = "%-17s  %-24s  %7s  %5s  %6s  %s\n"

func wasRun(r jepsen.Trial) bool {
	return r.Verdict != verdict.NotApplicable && r.Verdict != verdict.Unsupported
}

func printTrial(w io.Writer, r jepsen.Trial) {
	if !wasRun(r) {
		fmt.Fprintf(w, "%-17s  %s: %s\n", r.Fault, r.Verdict, r.Reason)
		return
	}
	outcome := string(r.Verdict)
	if r.Reason == jepsen.LateWrite {
		outcome += ", " + r.Reason
	}
	if r.Fenced && (r.Verdict == verdict.Violated || r.Reason == jepsen.LateWrite) {
		outcome += ", fenced"
	}
	fmt.Fprintf(w, rowFormat, r.Fault, outcome, fmt.Sprint(r.Updates), fmt.Sprint(r.Lost),
		fmt.Sprintf("%.1f s", float64(r.GapMillis)/1000), r.Notice())
}

const lateWriteNote = `
A late write is not a bug in the lock: no lock with a TTL can stop an update that
has started. To prevent it, make the resource check fencing tokens.
`

// printReasons prints each trial's reason and timeline, and then the worst verdict.
func printReasons(w io.Writer, result jepsen.AdapterResult) error {
	counts := map[verdict.Verdict]int{}
	for _, r := range result.Trials {
		counts[r.Verdict]++
		if r.Reason != "" && wasRun(r) {
			fmt.Fprintf(w, "\n%s\n", strings.Join(append([]string{r.Fault + ": " + r.Reason}, r.Timeline...), "\n  "))
		}
	}
	if slices.ContainsFunc(result.Trials, func(r jepsen.Trial) bool { return r.Reason == jepsen.LateWrite }) {
		fmt.Fprint(w, lateWriteNote)
	}
	var summary []string
	for len(counts) > 0 {
		worst := verdict.Worst(slices.Collect(maps.Keys(counts))...)
		summary = append(summary, fmt.Sprint(counts[worst], " ", worst))
		delete(counts, worst)
	}
	_, err := fmt.Fprintf(w, "\n%s: %s\n", result.Verdict, strings.Join(summary, ", "))
	return err
}
