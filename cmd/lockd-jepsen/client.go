package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// stopTimeout is how long the private cluster may take to stop before it is killed.
const stopTimeout = 10 * time.Second

// runClient runs the suite that fits the program: trials for an adapter, and otherwise the
// conformance suite.
func (f *jepsenFlags) runClient(ctx context.Context, flags *pflag.FlagSet, stdout, stderr io.Writer) error {
	err := rejectFlags(flags, "--client",
		"workload", "clients", "wait", "timeout", "search-time", "resource", "first-client", "backend")
	if err != nil {
		return err
	}
	if strings.TrimSpace(f.client) == "" {
		return cli.Usagef("--client is empty: give the command line of an adapter or of a client's driver")
	}
	if err := f.check(); err != nil {
		return err
	}
	only, err := regexp.Compile(f.only)
	if err != nil {
		return cli.Usagef("--only: %w", err)
	}
	command := []string{"sh", "-c", f.client}
	if runtime.GOOS == "windows" {
		command = strings.Fields(f.client)
	}
	ctx, received := cli.Interruptible(ctx)
	switch adapter, failed := jepsen.NewAdapter(ctx, command...); {
	case errors.Is(failed, jepsen.ErrNotAdapter):
		suite := &jepsen.Conformance{Command: command, Prefix: f.prefix, Fake: f.fake, Only: only, Seed: f.load.Seed}
		err = f.runConformance(ctx, flags, suite, stdout, stderr)
	case failed != nil:
		err = cli.Error(cli.ExitFailure, fmt.Errorf("--client: %w", failed))
	case f.fake:
		err = cli.Usagef("--fake does not apply to an adapter")
	default:
		adapter.Only = only
		err = f.runAdapter(ctx, flags, adapter, stdout)
	}
	if sig := received(); sig != nil {
		return cli.SignalError(sig, false)
	}
	return err
}

// rejectFlags returns a usage error if one of the flags was given.
func rejectFlags(flags *pflag.FlagSet, subject string, names ...string) error {
	for _, name := range names {
		if flags.Changed(name) && os.Getenv(cli.Variable(name)) == "" { // a variable is meant for other commands too
			return cli.Usagef("--%s does not apply to %s", name, subject)
		}
	}
	return nil
}

func (f *jepsenFlags) runConformance(ctx context.Context, flags *pflag.FlagSet, suite *jepsen.Conformance,
	stdout, stderr io.Writer) (err error) {
	if err := rejectFlags(flags, `a program that describes no "service"`, "ttl", "out"); err != nil {
		return err
	}
	if jepsen.Cases(suite.Only) == nil {
		return cli.Usagef("--only %s: matches none of %s", f.only, strings.Join(jepsen.Cases(nil), ", "))
	}
	if flags.Changed("time") {
		suite.Time = f.load.Time
	}
	var stop func()
	switch {
	case f.fake:
		stop, err = func() {}, rejectFlags(flags, "--fake", "endpoints", "time", "seed")
		// A driver that does not know about fakes must not reach this host's cluster.
		suite.Env = append(withoutHostSettings(), "LOCKD_ENDPOINTS=127.0.0.1:1")
	case flags.Changed("endpoints"):
		stop, err = f.openGiven(ctx, suite)
	default:
		stop, err = openPrivate(ctx, suite, stderr)
	}
	if err != nil {
		return err
	}
	defer stop()
	result, err := suite.Run(ctx, func(c jepsen.Case) {
		if !f.asJSON {
			printCase(stdout, c)
		}
	})
	if err != nil {
		return cli.Error(cli.ExitFailure, fmt.Errorf("--client: %w", err))
	}
	return f.report(stdout, result)
}

// openGiven connects the suite to the cluster at --endpoints.
func (f *jepsenFlags) openGiven(ctx context.Context, s *jepsen.Conformance) (func(), error) {
	if f.UsesTLS() {
		return nil, cli.Usagef("--client cannot inject faults into TLS connections: omit --endpoints to use a " +
			"private cluster")
	}
	if err := f.CheckReachable(ctx); err != nil {
		return nil, err
	}
	b, err := f.Open(ctx)
	if err != nil {
		return nil, err
	}
	if f.Endpoints() == nil {
		b.Close()
		return nil, cli.Usagef("--client needs a cluster, and %s is not one", &f.Service)
	}
	s.Cluster = b
	s.AuthTokenFile = f.AuthTokenFile()
	s.Endpoints = f.Endpoints()
	s.Env = f.Inherit(nil)
	return func() { b.Close() }, nil
}

// openPrivate runs lockd dev for the suite. This host's settings are for another cluster, so
// neither the nodes nor the client get them.
func openPrivate(ctx context.Context, s *jepsen.Conformance, stderr io.Writer) (stop func(), err error) {
	lockd, err := findLockd()
	if err != nil {
		return nil, cli.Error(cli.ExitUnavailable, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	dev := exec.CommandContext(ctx, lockd, "dev", "--listen", "127.0.0.1:0")
	dev.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LOCKD_") })
	dev.Stderr, dev.WaitDelay = stderr, stopTimeout
	if runtime.GOOS != "windows" {
		dev.Cancel = func() error { return dev.Process.Signal(syscall.SIGTERM) } // so that it removes its data
	}
	out, err := dev.StdoutPipe()
	if err == nil {
		err = dev.Start()
	}
	if err != nil {
		cancel()
		return nil, fmt.Errorf("start a private cluster: %w", err)
	}
	stopNodes := func() {
		cancel()
		_ = dev.Wait() // it reports its own errors
	}
	for lines := bufio.NewScanner(out); s.Endpoints == nil && lines.Scan(); {
		if list, ready := strings.CutPrefix(lines.Text(), "ready endpoints="); ready {
			s.Endpoints = strings.Split(list, ",")
		}
	}
	b, err := remote.Open(s.Endpoints, remote.Options{})
	if err != nil {
		stopNodes()
		return nil, cli.Error(cli.ExitUnavailable, errors.New("the private cluster did not start"))
	}
	s.Cluster = b
	s.Env = withoutHostSettings()
	return func() { b.Close(); stopNodes() }, nil
}

// findLockd returns the path of lockd. It prefers the one next to this program, which is the most
// likely to be of the same version.
func findLockd() (string, error) {
	if self, err := os.Executable(); err == nil {
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(self), "lockd")); err == nil {
			return path, nil
		}
	}
	if path, err := exec.LookPath("lockd"); err == nil {
		return path, nil
	}
	return "", errors.New("a private cluster needs lockd: install it next to lockd-jepsen or in PATH, " +
		"or test against a running cluster with --endpoints")
}

// withoutHostSettings returns the variables that hide this host's client configuration.
func withoutHostSettings() []string {
	return []string{
		"LOCKD_CONFIG=" + os.DevNull, "LOCKD_CA=", "LOCKD_CERT=", "LOCKD_KEY=", "LOCKD_AUTH_TOKEN_FILE=",
		"LOCKD_FLEET_NAME=", "LOCKD_FLEET_KEY=", "LOCKD_FLEET_KEY_FILE=",
		"LOCKD_FLEET_OTHER_KEY=", "LOCKD_FLEET_OTHER_KEY_FILE=",
	}
}

func printCase(w io.Writer, r jepsen.Case) {
	line := fmt.Sprintf("%-14s  %-19s %5.1f s", r.Outcome, r.Case, r.Seconds)
	if r.Attempts > 1 {
		line += fmt.Sprintf("  attempt %d", r.Attempts)
	}
	summary, _, _ := strings.Cut(r.Detail, "\n")
	fmt.Fprintln(w, strings.TrimSpace(line+"  "+cli.Printable(summary)))
}

// report prints the failures and the verdict, and returns an error unless the client passed.
func (f *jepsenFlags) report(w io.Writer, result jepsen.ConformanceResult) error {
	for _, r := range result.Cases {
		if !f.asJSON && (r.Outcome == jepsen.Violated || r.Outcome == jepsen.Undecided) {
			fmt.Fprint(w, cli.PrintableLines(fmt.Sprintf("\n%s: %s\n  docs/reference/client-protocol.md, %s\n  %s\n",
				r.Case, r.Detail, r.Rule, strings.Join(r.Exchange, "\n  "))))
		}
	}
	var err error
	if f.asJSON {
		err = json.NewEncoder(w).Encode(result)
	} else {
		summary := fmt.Sprintf("%s: %d passed, %d violated, %d undecided, %d not supported", result.Verdict,
			result.Count(jepsen.Pass), result.Count(jepsen.Violated), result.Count(jepsen.Undecided),
			result.Count(jepsen.Unsupported))
		if n := result.Count(jepsen.NotApplicable); n > 0 {
			summary += fmt.Sprintf(", %d not applicable", n)
		}
		_, err = fmt.Fprintf(w, "\n%s\n", summary)
	}
	if err == nil && result.Verdict != jepsen.Pass {
		return cli.Error(cli.ExitFailure, fmt.Errorf("the client did not pass: %s", result.Verdict))
	}
	return err
}
