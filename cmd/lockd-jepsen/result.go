package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen"
)

// Exit codes. No error shares one with a verdict.
const (
	exitViolated  = 1
	exitUndecided = 2
	exitBadInput  = 65 // EX_DATAERR
)

const exitCodesHelp = "Exit codes: 0 pass, 1 violated, 2 undecided, 64 or higher without a verdict."

const interruptedHelp = "\nAn interrupted run that would pass ends by its signal instead: 130 for Ctrl-C."

// Verdicts other than a pass. They have been printed, so they need no message.
var (
	errViolated  = cli.Error(exitViolated, nil)
	errUndecided = cli.Error(exitUndecided, nil)
)

// verdictError returns the error that ends the program with a verdict's exit code.
func verdictError(v jepsen.Verdict) error {
	switch v {
	case jepsen.Pass:
		return nil
	case jepsen.Violated, verdict.Stalled:
		return errViolated
	default:
		return errUndecided
	}
}

// exitCode is like cli.WithExitCode, but reserves 1 for a violation.
func exitCode(err error) error {
	err = cli.WithExitCode(err)
	if cli.ExitCode(err) == exitViolated && !errors.Is(err, errViolated) {
		return cli.Error(cli.ExitSoftware, err)
	}
	return err
}

// checkFlags are the flags of the commands that check a history.
type checkFlags struct {
	out        string
	searchTime time.Duration
	asJSON     bool
}

func (f *checkFlags) addCheckFlags(flags *pflag.FlagSet) {
	flags.StringVar(&f.out, "out", "",
		"write report.html and the history to `DIR` (default: a temporary one, or none with --json)")
	flags.DurationVar(&f.searchTime, "search-time", 2*time.Minute,
		"time limit of the linearizability search, per group of names")
	flags.BoolVar(&f.asJSON, "json", false, "one JSON object")
}

func (f *checkFlags) prepare() error { return createOut(f.out) }

// createOut creates --out, if set, so that a wrong one fails before there is a history to lose.
func createOut(dir string) error {
	if dir == "" {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return cli.Usagef("--out: %w", err)
	}
	probe, err := os.CreateTemp(dir, "probe-")
	if err != nil {
		return cli.Usagef("--out: %w", err)
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

// conclude saves and prints a result, and returns its verdict's error. A violation keeps its exit
// code even if the report cannot be written.
func (f *checkFlags) conclude(w io.Writer, r *jepsen.Result) error {
	page, err := f.save(r)
	printErr := printResult(w, r, f.asJSON)
	if err == nil && printErr == nil && !f.asJSON {
		_, printErr = fmt.Fprintln(w, "report:", page)
	}
	if !errors.Is(printErr, syscall.EPIPE) { // the verdict stands if its reader has left
		err = errors.Join(err, printErr)
	}
	switch {
	case err == nil:
		return verdictError(r.Verdict)
	case r.Verdict == jepsen.Violated:
		return cli.Error(exitViolated, fmt.Errorf("%w (%w is for the violation)", err, errViolated))
	default:
		return err
	}
}

// save writes the report and the history, and returns the report's path.
func (f *checkFlags) save(r *jepsen.Result) (page string, err error) {
	dir := f.out
	if dir == "" {
		if f.asJSON {
			return "", nil
		}
		if dir, err = os.MkdirTemp("", "lockd-jepsen-"); err != nil {
			return "", fmt.Errorf("save the report: %w", err)
		}
	}
	if err := r.Save(dir); err != nil {
		return "", fmt.Errorf("save the report: %w", err)
	}
	return filepath.Join(dir, "report.html"), nil
}

func printResult(w io.Writer, r *jepsen.Result, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(w).Encode(r)
	}
	_, err := fmt.Fprintln(w, cli.PrintableLines(r.String()))
	return err
}
