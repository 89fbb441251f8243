package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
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
		Long: `  lockd-jepsen adapter 'python3 adapter.py' --only 'none|client-pause'
  sudo lockd-jepsen adapter 'python3 adapter.py'

adapter starts a lock service, and injects pauses, crashes, packet loss, clock
jumps and disk faults, most of which need root. It is a violation if a fault
breaks or stalls the lock.

PROGRAM is a shell command that wraps the service's client, in any language.
docs/reference/jepsen-adapters.md shows how to write one.

` + exitCodesHelp,
		RunE: func(command *cobra.Command, args []string) error { return f.runProgram(command, args[0], f.run) },
	}
	flags := command.Flags()
	f.addProgramFlags(flags, "faults")
	flags.DurationVar(&f.ttl, "ttl", 2*time.Second, "the lock's TTL; each fault takes about ten")
	flags.StringVar(&f.out, "out", "", "keep the logs in `DIR`")
	return command
}

// run tests an adapter's service under each selected fault.
func (f *adapterFlags) run(ctx context.Context, command *cobra.Command) error {
	if err := f.check(); err != nil {
		return err
	}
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
	stdout := command.OutOrStdout()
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
	return f.reportTrials(stdout, result)
}

func (f *adapterFlags) check() error {
	if entries, _ := os.ReadDir(f.out); len(entries) > 0 {
		return cli.Usagef("--out %s: the directory is not empty", f.out)
	}
	if jepsen.Faults(f.only) == nil {
		return cli.Usagef("--only %s: matches none of %s", f.only, strings.Join(jepsen.Faults(nil), ", "))
	}
	return cli.CheckTTL(f.ttl)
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
func (f *adapterFlags) reportTrials(w io.Writer, result jepsen.AdapterResult) (err error) {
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
	switch {
	case err != nil || result.Passed():
		return err
	case result.Verdict == jepsen.NotRun:
		return errUndecided
	default:
		return errViolated
	}
}
