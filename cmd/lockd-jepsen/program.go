package main

import (
	"cmp"
	"context"
	"regexp"
	"runtime"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// programFlags are the flags of the commands that test a PROGRAM.
type programFlags struct {
	pattern string
	seed    uint64
	asJSON  bool

	only    *regexp.Regexp // pattern, compiled
	program []string       // the command line of PROGRAM
}

// addProgramFlags adds the flags. parts names what --only selects.
func (f *programFlags) addProgramFlags(flags *pflag.FlagSet, parts string) {
	flags.SortFlags = false
	flags.StringVar(&f.pattern, "only", "", "run only the "+parts+" whose names match `REGEX`")
	flags.Lookup("only").Annotations = map[string][]string{cli.TypedOnly: {}}
	flags.Uint64Var(&f.seed, "seed", 0, "random seed (default: random)")
	flags.BoolVar(&f.asJSON, "json", false, "one JSON object")
}

// runProgram completes the flags, and runs test until it ends or a signal interrupts it.
func (f *programFlags) runProgram(command *cobra.Command, program string,
	test func(context.Context, *cobra.Command) error) (err error) {
	if strings.TrimSpace(program) == "" {
		return cli.Usagef("PROGRAM is empty: give a shell command")
	}
	f.program = []string{"sh", "-c", program}
	if runtime.GOOS == "windows" {
		f.program = strings.Fields(program)
	}
	if f.only, err = regexp.Compile(f.pattern); err != nil {
		return cli.Usagef("--only: %w", err)
	}
	f.seed = cmp.Or(f.seed, randomSeed())
	ctx, received := cli.Interruptible(command.Context())
	err = test(ctx, command)
	if sig := received(); sig != nil {
		return cli.SignalError(sig, false)
	}
	return exitCode(err)
}
