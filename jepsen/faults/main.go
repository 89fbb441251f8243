// Command faults tests the tests: it builds them with bugs, and checks that they fail. The source
// tree is not changed. See "Mutation tests" in docs/testing.md.
//
//	go run ./jepsen/faults planted   the faults that are marked by hand: see overlay.Fault
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "faults:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) == 0 || args[0] != "planted" {
		return fmt.Errorf("usage: faults planted [flags]")
	}
	r := &runner{out: os.Stdout}
	flags := flag.NewFlagSet(args[0], flag.ExitOnError)
	flags.TextVar(&r.only, "only", regexp.MustCompile(""), "select faults by name with this `regexp`")
	flags.IntVar(&r.parallel, "parallel", runtime.NumCPU(), "run `n` tests at a time")
	_ = flags.Parse(args[1:]) // exits on error
	if err := r.open("."); err != nil {
		return err
	}
	defer r.close()
	return r.planted(ctx)
}
