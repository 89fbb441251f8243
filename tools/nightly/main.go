// Command nightly runs the groups of the nightly tier, records their results, and reports which of
// those still hold. Start it through .ci/nightly, which prepares the environment.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

const help = `Usage:
  .ci/nightly [--long] [GROUP...]            run these groups, or all, one at a time (needs root)
  .ci/nightly --status [--json] [GROUP...]   print each group's last result, and what has changed since

The nightly tier has the suites that are too slow for .ci/run, or need other projects' software.
It is accepted group by group. A group is accepted if its last run passed, and the product has not
changed since. The product is every file except documents, tests and tools for development.

A run writes its result to .ci/results/GROUP.json. Commit that file. Nothing is recorded if any
other file differs from the commit when the run starts or ends, so use a worktree that you do not edit.

Groups that mostly wait can run side by side, in one worktree or several. Run each of the others
alone: on a busy host, their tests time out.

Flags:
  --long     use the long durations and counts. Without it, a group fails after 45 minutes
  --status   run nothing, and print the results
  --json     with --status: print a JSON array, which lists every changed file

Exit codes:
  0  every group has passed or, with --status, is accepted
  1  a group has failed or, with --status, is not accepted
  2  the arguments are wrong, the run was interrupted, or git failed
  3  no group has failed, but one was skipped because this host cannot run it

Examples:
  .ci/nightly modules
  .ci/nightly week & .ci/nightly fleet & wait
  .ci/nightly --status --json | jq -r '.[] | select(.accepted | not) | .group'

Groups:
`

const (
	exitFailed  = 1
	exitTrouble = 2
	exitSkipped = 3
)

// timeLimit is how long a group can take at the default size, including its installations.
const timeLimit = 45 * time.Minute

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	code, err := tier{root: ".", limit: timeLimit, out: os.Stdout}.execute(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "nightly:", err)
		code = exitTrouble
	}
	os.Exit(code)
}

// A tier is the nightly tier of one worktree.
type tier struct {
	root  string
	limit time.Duration
	out   io.Writer
}

// execute follows the command line, and returns the exit code.
func (t tier) execute(ctx context.Context, args []string) (int, error) {
	all, err := t.groups()
	if err != nil {
		return 0, err
	}
	flags := flag.NewFlagSet("nightly", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	long, status, asJSON := flags.Bool("long", false, ""), flags.Bool("status", false, ""), flags.Bool("json", false, "")
	if err := flags.Parse(args); errors.Is(err, flag.ErrHelp) {
		return 0, t.printHelp(all)
	} else if err != nil {
		return 0, fmt.Errorf("%w: see --help", err)
	}
	chosen, err := choose(all, flags.Args())
	switch {
	case err != nil:
		return 0, err
	case *status && *long, *asJSON && !*status:
		return 0, errors.New("--json needs --status, and --long is only for a run: see --help")
	case *status:
		return t.printStatus(chosen, *asJSON)
	}
	return t.runAll(ctx, chosen, *long)
}

func (t tier) printHelp(all []group) error {
	fmt.Fprint(t.out, help)
	table := t.table()
	for _, g := range all {
		load := "alone"
		if g.MostlyWaits {
			load = "mostly waits"
		}
		fmt.Fprintf(table, "  %s\t%2d min\t%s\t%s\n", g.Name, g.Minutes, load, g.Runs)
	}
	return table.Flush()
}

// choose returns the groups with these names, or all of them if there are no names.
func choose(all []group, names []string) (chosen []group, err error) {
	if len(names) == 0 {
		return all, nil
	}
	for _, name := range names {
		i := slices.IndexFunc(all, func(g group) bool { return g.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("no group is called %q: --help lists them, and flags come first", name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}
