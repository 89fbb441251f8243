package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/workload"
)

// nodesMax is the most voters that lockd serve --voters allows.
const nodesMax = 7

type runFlags struct {
	checkFlags
	cluster jepsen.Cluster
	only    string
	demo    bool
}

func newRun() *cobra.Command {
	var f runFlags
	command := &cobra.Command{
		Use:   "run",
		Short: "Start a cluster, and test it under faults",
		Long: `  lockd-jepsen run
  lockd-jepsen run --demo
  lockd-jepsen run --nodes 5 --time 10m --only 'partition|member'

run starts a cluster on this host, and clients that contend for mutexes,
read-write locks and semaphores. Meanwhile it kills, pauses and partitions
nodes, damages their files and changes the membership. It says whether the
history is linearizable, and writes report.html. Ctrl-C checks the history so
far. It needs Linux, and lockd next to this program or in PATH, but no root.

` + exitCodesHelp + interruptedHelp,
		RunE: func(command *cobra.Command, _ []string) error { return exitCode(f.run(command)) },
	}
	flags := command.Flags()
	flags.SortFlags = false
	flags.BoolVar(&f.demo, "demo", false, "catch a real violation, by rolling back all disks; exits with 1")
	flags.DurationVar(&f.cluster.Time, "time", time.Minute, "how long faults are injected")
	flags.IntVar(&f.cluster.Nodes, "nodes", 3, "number of nodes")
	flags.StringVar(&f.cluster.Workload, "workload", "mixed", "kind of calls: "+runWorkloads())
	flags.StringVar(&f.only, "only", "", "inject only the faults whose names match `REGEX`")
	flags.Uint64Var(&f.cluster.Seed, "seed", 0, "random seed for the faults and the clients (default: random)")
	flags.StringVar(&f.out, "out", "",
		"write report.html, the history and the logs to an empty `DIR` (default: a temporary one)")
	for _, name := range []string{"demo", "only"} {
		flags.Lookup(name).Annotations = map[string][]string{cli.TypedOnly: {}}
	}
	return command
}

func runWorkloads() string {
	isEngine := func(name string) bool { return name == workload.EngineName }
	return strings.Join(slices.DeleteFunc(workload.Workloads(), isEngine), ", ")
}

func (f *runFlags) check(flags *pflag.FlagSet) (err error) {
	c := &f.cluster
	switch {
	case runtime.GOOS != "linux":
		return cli.Error(cli.ExitUnavailable, errors.New("run needs Linux: start lockd dev, and use lockd-jepsen test"))
	case f.demo && slices.ContainsFunc([]string{"time", "workload", "only", "seed"}, flags.Changed):
		return cli.Usagef("--demo follows a script: omit --time, --workload, --only and --seed")
	case c.Nodes < 3 || c.Nodes > nodesMax:
		return cli.Usagef("--nodes %d: must be 3 to %d", c.Nodes, nodesMax)
	case c.Time <= 0:
		return cli.Usagef("--time must be longer than 0")
	case workload.Names(c.Workload, "") == nil:
		return cli.Usagef("--workload %s: must be one of %s", c.Workload, runWorkloads())
	}
	if f.only != "" {
		if c.Only, err = regexp.Compile(f.only); err != nil {
			return cli.Usagef("--only: %w", err)
		}
	}
	c.Seed = cmp.Or(c.Seed, randomSeed())
	if c.Lockd, err = findLockd(); err != nil {
		return cli.Error(cli.ExitUnavailable, errors.New("run needs lockd: install it next to lockd-jepsen or in PATH"))
	}
	return nil
}

// prepareEmpty creates --out. An earlier run's journals in it would look like diverged nodes.
func (f *runFlags) prepareEmpty() (err error) {
	if f.out == "" {
		f.out, err = os.MkdirTemp("", "lockd-jepsen-")
		return err
	}
	if entries, _ := os.ReadDir(f.out); len(entries) > 0 {
		return cli.Usagef("--out %s: the directory must be empty", f.out)
	}
	return f.prepare()
}

func (f *runFlags) run(command *cobra.Command) error {
	if err := f.check(command.Flags()); err != nil {
		return err
	}
	if err := f.prepareEmpty(); err != nil {
		return err
	}
	stdout := command.OutOrStdout()
	f.cluster.Dir = f.out
	f.cluster.Log = func(line string) { fmt.Fprintln(stdout, line) }
	test, remark := f.cluster.Run, jepsen.RootAdds
	if f.demo {
		test, remark = f.cluster.Demo, jepsen.DemoExplanation
	}
	ctx, received := cli.Interruptible(command.Context())
	result, err := test(ctx)
	switch {
	case errors.Is(err, jepsen.ErrNoFault):
		return cli.Usagef("--only: %w", err)
	case result == nil && received() != nil:
		return cli.SignalError(received(), false)
	case result == nil:
		return err
	case err != nil: // the verdict stands
		fmt.Fprintln(command.ErrOrStderr(), "lockd-jepsen: clean up:", err)
	}
	fmt.Fprintf(stdout, "\n%s\n\n", remark)
	err = f.conclude(stdout, result)
	if sig := received(); sig != nil && err == nil {
		return cli.SignalError(sig, false)
	}
	return err
}
