// Package bench is the shared machinery for comparing lock services on one host: it starts
// servers, runs contenders in alternating rounds, and prints medians and ratios. Alternating makes
// other load on the host affect all contenders equally, so it cancels out of the ratios.
package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"time"
)

// An Env holds a program's common settings, and owns its servers and temporary files.
type Env struct {
	Flags    *flag.FlagSet  // a program adds its own flags before it calls Parse
	Dir      string         // before Parse, the default of -dir; afterwards, a temporary directory
	Only     *regexp.Regexp // selects what to run
	Lockd    string         // path of the lockd binary
	Duration time.Duration  // of one measurement
	Rounds   int

	args     []string
	temp     string
	clusters []Cluster
}

// A Program is the body of a subcommand.
type Program func(ctx context.Context, e *Env) error

// Run runs program, then stops its servers and removes its files. An error includes server logs.
func Run(ctx context.Context, program Program, args []string) error {
	e := &Env{Flags: flag.NewFlagSet("bench", flag.ExitOnError), args: args}
	err := program(ctx, e)
	for _, c := range e.clusters {
		if err != nil && ctx.Err() == nil {
			err = fmt.Errorf("%w%s", err, c.nodes().Logs())
		}
	}
	e.stopClusters()
	return errors.Join(err, os.RemoveAll(e.temp))
}

// ParseFlags parses the flags of a child process, which has only its own.
func (e *Env) ParseFlags() error { return e.Flags.Parse(e.args) }

// Parse adds the flags that all benchmarks share, parses the arguments, and creates the temporary
// directory. duration is the default of -time, and only describes what -only selects.
func (e *Env) Parse(duration time.Duration, only string) (err error) {
	e.Flags.StringVar(&e.Lockd, "lockd", "bin/lockd", "`path` of the lockd binary")
	e.Flags.DurationVar(&e.Duration, "time", duration, "duration of each measurement")
	e.Flags.IntVar(&e.Rounds, "rounds", 5, "number of times to repeat each measurement")
	e.Flags.StringVar(&e.Dir, "dir", e.Dir, "parent `directory` for data (default: the temporary directory)")
	pattern := e.Flags.String("only", "", "`regexp` that selects "+only)
	if err := e.ParseFlags(); err != nil {
		return err
	}
	if e.Only, err = regexp.Compile(*pattern); err != nil {
		return err
	}
	e.temp, err = os.MkdirTemp(e.Dir, "lockd-bench-")
	e.Dir = e.temp
	return err
}

func (e *Env) stopClusters() {
	for _, c := range e.clusters {
		c.Stop()
	}
	e.clusters = nil
}

// Retry calls f until it succeeds, for at most a minute, and returns its last error.
func Retry(ctx context.Context, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for ; ; time.Sleep(5 * time.Millisecond) {
		if err := f(ctx); err == nil || ctx.Err() != nil {
			return err
		}
	}
}
