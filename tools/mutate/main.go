// Command mutate tests the tests: it builds them with bugs, and checks that they fail. The source
// tree is not changed. See "Mutation tests" in docs/internals/testing.md.
//
//	go run ./tools/mutate planted              the marked faults: see overlay.Fault
//	go run ./tools/mutate mutants -pkg ./fsm   the mutants that gremlins generates
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) == 0 || args[0] != "planted" && args[0] != "mutants" {
		return errors.New("usage: mutate planted|mutants [flags]")
	}
	r := &runner{out: os.Stdout}
	var o mutantOptions
	flags := flag.NewFlagSet(args[0], flag.ExitOnError)
	all := regexp.MustCompile("")
	flags.TextVar(&r.only, "only", all, "select faults by name, or mutants by FILE:LINE:, with this `regexp`")
	flags.IntVar(&r.parallel, "parallel", runtime.NumCPU(), "run `n` tests at a time")
	if args[0] == "mutants" {
		flags.StringVar(&o.pkg, "pkg", "", "mutate these `packages` (default: the lines that differ from main)")
		flags.StringVar(&o.diff, "diff", "", "mutate only the lines that differ from this `commit`")
		flags.StringVar(&o.tests, "tests", "", "also run the tests of these `packages`, given as ./DIR")
		flags.TextVar(&o.run, "run", all, "run only the tests that match this `regexp`")
		flags.TextVar(&o.skip, "skip", regexp.MustCompile("^$"), "leave out the tests that match this `regexp`")
		flags.DurationVar(&o.slow, "slow", 30*time.Second, "leave out the tests that take longer")
		flags.StringVar(&r.args, "args", "", "`flags` for the test binaries")
		flags.IntVar(&o.sample, "sample", 0, "test `n` random mutants of each package")
		flags.BoolVar(&o.more, "more", false, "also swap && and ||, += and -=, break and continue")
		flags.BoolVar(&o.killers, "killers", false, "also print which test kills each mutant")
		flags.BoolVar(&o.list, "list", false, "only count the mutants")
	}
	_ = flags.Parse(args[1:]) // exits on error
	if err := r.open("."); err != nil {
		return err
	}
	defer r.close()
	if args[0] == "planted" {
		return r.planted(ctx)
	}
	return r.mutants(ctx, &o)
}
