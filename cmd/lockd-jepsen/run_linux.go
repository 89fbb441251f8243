package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/suite"
)

// nodesMax is the most voters that lockd serve --voters allows.
const nodesMax = 7

const runHelp = `  lockd-jepsen run
  lockd-jepsen run --demo
  lockd-jepsen run --list
  lockd-jepsen run --nodes 5 --time 10m --only 'partition|member'
  lockd-jepsen run --workload together,fleet --out /tmp/reports

run starts a cluster on this host, and clients that contend for locks. Meanwhile
it kills, pauses and partitions nodes, drops their large messages, damages their
files and changes the membership. It says whether the locks kept their
guarantees, and writes report.html. Ctrl-C checks the history so far.

It needs Linux, and lockd next to this program or in PATH, but no root. As root,
it also drops real packets, and fails the nodes' power and disks. --list shows
what the other workloads need.

`

type runFlags struct {
	checkFlags
	options suite.Options
	names   []string
	only    string
	demo    bool
	list    bool

	workloads []suite.Workload
}

func newRun() *cobra.Command {
	var f runFlags
	command := &cobra.Command{
		Use:   "run",
		Short: "Start a cluster, and test it under faults",
		Long:  runHelp + exitCodesHelp + interruptedHelp,
		RunE:  func(command *cobra.Command, _ []string) error { return exitCode(f.run(command)) },
	}
	flags, o := command.Flags(), &f.options
	flags.SortFlags = false
	flags.BoolVar(&f.demo, "demo", false, "catch a real violation, by rolling back all disks; exits with 1")
	flags.BoolVar(&f.list, "list", false, "show the workloads, and what each needs")
	flags.StringSliceVar(&f.names, "workload", []string{suite.DefaultName}, "run these `NAMES` in turn; see --list")
	flags.BoolVar(&o.Full, "full", false,
		fmt.Sprintf("run every workload, by default for %v, and require a minimum of faults and operations", suite.FullTime))
	flags.DurationVar(&o.Time, "time", time.Minute, "how long faults are injected in each workload")
	flags.IntVar(&o.Nodes, "nodes", 3, "number of nodes")
	flags.StringVar(&f.only, "only", "", "inject only the faults whose names match `REGEX`")
	flags.StringSliceVar(&o.LogStores, "log-store", nil, "give the nodes these `STORES` in turn: wal, boltdb or both")
	flags.Uint64Var(&o.Seed, "seed", 0, "random seed for the faults and the clients (default: random)")
	flags.StringVar(&f.out, "out", "",
		"write report.html, the records and the logs to an empty `DIR` (default: a temporary one)")
	flags.BoolVar(&f.asJSON, "json", false, "one JSON object per workload")
	for _, name := range []string{"demo", "list", "full", "only", "log-store"} {
		flags.Lookup(name).Annotations = map[string][]string{cli.TypedOnly: {}}
	}
	return command
}

func (f *runFlags) check(flags *pflag.FlagSet) (err error) {
	o := &f.options
	anyOf := func(names ...string) bool { return slices.ContainsFunc(names, flags.Changed) }
	switch {
	case f.demo && anyOf("time", "workload", "full", "only", "seed"):
		return cli.Usagef("--demo follows a script: omit --time, --workload, --full, --only and --seed")
	case o.Full && anyOf("workload", "only"):
		return cli.Usagef("--full runs every workload and fault: omit --workload and --only")
	case o.Nodes < 3 || o.Nodes > nodesMax:
		return cli.Usagef("--nodes %d: must be 3 to %d", o.Nodes, nodesMax)
	case o.Time <= 0:
		return cli.Usagef("--time must be longer than 0")
	case len(f.names) == 0:
		return cli.NoValue("--workload")
	case slices.ContainsFunc(o.LogStores, func(s string) bool { return s != "wal" && s != "boltdb" }):
		return cli.Usagef("--log-store %s: each must be wal or boltdb", strings.Join(o.LogStores, ","))
	}
	if f.only != "" {
		if o.Only, err = regexp.Compile(f.only); err != nil {
			return cli.Usagef("--only: %w", err)
		}
	}
	if o.Full && !flags.Changed("time") {
		o.Time = suite.FullTime
	}
	if !f.demo {
		o.Seed = cmp.Or(o.Seed, randomSeed())
	}
	if err := f.selectWorkloads(); err != nil {
		return err
	}
	if o.Lockd, err = findLockd(); err != nil {
		return cli.Error(cli.ExitUnavailable, errors.New("run needs lockd: install it next to lockd-jepsen or in PATH"))
	}
	o.Jepsen, err = os.Executable()
	return err
}

func (f *runFlags) selectWorkloads() (err error) {
	switch {
	case f.demo:
		f.workloads = []suite.Workload{suite.Demo()}
	case f.options.Full:
		f.workloads = suite.Workloads()
	default:
		if f.workloads, err = suite.Select(f.names...); err != nil {
			return cli.Usagef("--workload %w", err)
		}
	}
	return nil
}

// checkWorkloads fails unless all workloads can start.
func (f *runFlags) checkWorkloads() error {
	for _, w := range f.workloads {
		if err := w.Check(f.options); err != nil {
			return startError(err)
		}
	}
	return nil
}

// startError gives the reasons for which a workload does not start their exit codes.
func startError(err error) error {
	switch {
	case errors.Is(err, suite.ErrNoFault):
		return cli.Usagef("--only: %w", err)
	case errors.Is(err, suite.ErrUnmetNeed):
		return cli.Error(cli.ExitUnavailable, err)
	default:
		return err
	}
}

// prepareEmpty creates --out, by default in the directory temporary. An earlier run's journals in
// it would look like diverged nodes.
func (f *runFlags) prepareEmpty(temporary string) (err error) {
	if f.out == "" {
		f.out, err = os.MkdirTemp(temporary, "lockd-jepsen-")
		return err
	}
	if entries, _ := os.ReadDir(f.out); len(entries) > 0 {
		return cli.Usagef("--out %s: the directory must be empty", f.out)
	}
	return f.prepare()
}

func (f *runFlags) run(command *cobra.Command) error {
	if f.list {
		return withSweeper(func() error { return listWorkloads(command.OutOrStdout(), f.asJSON) })
	}
	if err := f.check(command.Flags()); err != nil {
		return err
	}
	log := command.OutOrStdout()
	if f.asJSON {
		log = command.ErrOrStderr()
	}
	f.options.Log = func(line string) { fmt.Fprintln(log, line) }
	temporary := os.TempDir() // before it becomes the sweeper's
	ctx, received := cli.Interruptible(command.Context())
	var outcomes []*suite.Outcome
	err := withSweeper(func() (err error) {
		if err := f.checkWorkloads(); err != nil {
			return err
		}
		if err := f.prepareEmpty(temporary); err != nil {
			return err
		}
		outcomes, err = f.runWorkloads(ctx, command.OutOrStdout())
		return err
	})
	switch worst := worstOf(outcomes); {
	case worst == jepsen.Violated && err != nil:
		return cli.Error(exitViolated, fmt.Errorf("%w (%w is for the violation)", err, errViolated))
	case received() != nil && (worst == jepsen.Pass || len(outcomes) == 0):
		return cli.SignalError(received(), false)
	case err != nil:
		return startError(err)
	default:
		return verdictError(worst)
	}
}

// runWorkloads runs and prints each workload, until ctx ends. One that fails does not prevent the
// next.
func (f *runFlags) runWorkloads(ctx context.Context, stdout io.Writer) (outcomes []*suite.Outcome, failed error) {
	several := len(f.workloads) > 1
	for _, w := range f.workloads {
		if ctx.Err() != nil {
			break
		}
		dir := f.out
		if several {
			dir = filepath.Join(dir, w.Name)
			f.options.Log("== " + w.Name)
		}
		outcome, err := w.Run(ctx, f.options, dir)
		if outcome != nil {
			outcomes = append(outcomes, outcome)
			err = errors.Join(err, f.print(stdout, outcome))
		}
		if err != nil && several { // the program ends with it, but that can be an hour away
			f.options.Log("error: " + err.Error())
		}
		failed = errors.Join(failed, err)
	}
	if f.options.Full && ctx.Err() == nil {
		minimums := suite.CheckFull(outcomes)
		outcomes = append(outcomes, minimums)
		if f.asJSON {
			failed = errors.Join(failed, f.print(stdout, minimums))
		}
	}
	if several && !f.asJSON {
		printSummary(stdout, outcomes)
	}
	return outcomes, failed
}

func (f *runFlags) print(w io.Writer, o *suite.Outcome) (err error) {
	if f.asJSON {
		err = json.NewEncoder(w).Encode(o)
	} else {
		_, err = fmt.Fprintf(w, "\n%s\nto reproduce: %s\nreport: %s\n", cli.PrintableLines(o.String()), o.Command, o.Report)
	}
	if errors.Is(err, syscall.EPIPE) { // the verdict stands if its reader has left
		return nil
	}
	return err
}

// printSummary prints each verdict again, with the first line of each finding.
func printSummary(w io.Writer, outcomes []*suite.Outcome) {
	fmt.Fprintln(w)
	for _, o := range outcomes {
		fmt.Fprintf(w, "== %s: %s\n", o.Workload, o.Verdict)
		for _, finding := range o.Findings {
			line, _, _ := strings.Cut(finding, "\n")
			fmt.Fprintf(w, "   - %s\n", cli.PrintableLines(line))
		}
	}
}

func worstOf(outcomes []*suite.Outcome) jepsen.Verdict {
	var verdicts []jepsen.Verdict
	for _, o := range outcomes {
		verdicts = append(verdicts, o.Verdict)
	}
	return verdict.Worst(verdicts...)
}
