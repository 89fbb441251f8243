package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/conformance"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// stopTimeout is how long the private cluster may take to stop before it is killed.
const stopTimeout = 10 * time.Second

type clientFlags struct {
	cli.Service
	programFlags
	fake   bool
	time   time.Duration
	prefix string
}

func newClient() *cobra.Command {
	var f clientFlags
	command := &cobra.Command{
		Use:   "client PROGRAM",
		Short: "Test whether a lockd client library follows the protocol",
		Long: `  lockd-jepsen client 'ruby driver.rb'
  lockd-jepsen client 'ruby driver.rb' --only 'partition|pause'

client delays a library's responses, breaks its connections and competes for its
locks. A failure names the broken rule, and shows the exchange. Without
--endpoints, it starts a cluster with the lockd next to this program or in PATH.

PROGRAM is a shell command that drives the library, in any language.
For the rules, and to write one, see
` + docs.At + `test/conformance/PROTOCOL.md

` + exitCodesHelp,
		RunE: func(command *cobra.Command, args []string) error { return f.runProgram(command, args[0], f.run) },
	}
	flags := command.Flags()
	f.addProgramFlags(flags, "cases")
	flags.BoolVar(&f.fake, "fake", false, "test the library's in-memory fake, without a cluster")
	flags.Lookup("fake").Annotations = map[string][]string{cli.TypedOnly: {}}
	flags.DurationVar(&f.time, "time", 4*time.Second, `duration of the case "random"`)
	flags.StringVar(&f.prefix, "prefix", "", prefixUsage)
	f.AddFlags(command)
	flags.Lookup("backend").Hidden = true // check rejects it
	return command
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

func (f *clientFlags) check(ctx context.Context, flags *pflag.FlagSet) error {
	if err := rejectFlags(flags, "a client library", "backend"); err != nil {
		return err
	}
	if f.time <= 0 {
		return cli.Usagef("--time must be longer than 0")
	}
	if conformance.Cases(f.only) == nil {
		return cli.Usagef("--only %s: matches none of %s", f.only, strings.Join(conformance.Cases(nil), ", "))
	}
	// An adapter speaks the same protocol, and would fail every case.
	switch _, err := jepsen.NewAdapter(ctx, f.program...); {
	case err == nil:
		return cli.Usagef(`the program describes a "service": use lockd-jepsen adapter`)
	case errors.Is(err, jepsen.ErrNotAdapter):
		return nil
	default:
		return err
	}
}

// run runs the conformance suite.
func (f *clientFlags) run(ctx context.Context, command *cobra.Command) (err error) {
	flags, stdout := command.Flags(), command.OutOrStdout()
	if err := f.check(ctx, flags); err != nil {
		return err
	}
	suite := &conformance.Suite{
		Program: clientdriver.Options{Command: f.program},
		Prefix:  cmp.Or(f.prefix, randomPrefix()), Fake: f.fake, Only: f.only, Seed: f.seed, Time: f.time,
	}
	if !f.asJSON {
		suite.Progress = func(r conformance.Result) { printCase(stdout, r) }
	}
	var stop func()
	var options remote.Options // of the operator
	switch {
	case f.fake:
		stop, err = func() {}, rejectFlags(flags, "--fake", "endpoints", "time", "seed")
		// A driver that does not know about fakes must not reach this host's cluster.
		suite.Program.Env = append(withoutHostSettings(), "LOCKD_ENDPOINTS=127.0.0.1:1")
	case flags.Changed("endpoints"):
		stop, err = f.openGiven(ctx, suite)
		options.AuthTokenFile = f.AuthTokenFile()
	default:
		stop, err = openPrivate(ctx, suite, command.ErrOrStderr())
	}
	if err != nil {
		return err
	}
	defer stop()
	if !f.fake {
		nodes, err := operator.Open(suite.Endpoints, options)
		if err != nil {
			return err
		}
		defer nodes.Close()
		suite.Operator = nodes
	}
	cases, err := suite.Run(ctx)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	return f.report(stdout, cases)
}

// openGiven connects the suite to the cluster at --endpoints.
func (f *clientFlags) openGiven(ctx context.Context, s *conformance.Suite) (func(), error) {
	if f.UsesTLS() {
		return nil, cli.Usagef("cannot inject faults into TLS connections: omit --endpoints to use a " +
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
		return nil, cli.Usagef("a client library needs a cluster, and %s is not one", &f.Service)
	}
	s.Cluster = b
	s.Endpoints = f.Endpoints()
	s.Program.Env = f.Inherit(nil)
	return func() { b.Close() }, nil
}

// openPrivate runs lockd dev for the suite. This host's settings are for another cluster, so
// neither the nodes nor the client get them.
func openPrivate(ctx context.Context, s *conformance.Suite, stderr io.Writer) (stop func(), err error) {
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
	s.Program.Env = withoutHostSettings()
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

func printCase(w io.Writer, r conformance.Result) {
	line := fmt.Sprintf("%-14s  %-19s %5.1f s", r.Verdict, r.Case, r.Seconds)
	if r.Attempts > 1 {
		line += fmt.Sprintf("  attempt %d", r.Attempts)
	}
	summary, _, _ := strings.Cut(r.Detail, "\n")
	fmt.Fprintln(w, strings.TrimSpace(line+"  "+cli.Printable(summary)))
}

// A clientResult is the output of lockd-jepsen client --json.
type clientResult struct {
	Verdict verdict.Verdict      `json:"verdict"`
	Seed    uint64               `json:"seed"`
	Cases   []conformance.Result `json:"cases"`
}

// report prints the failures and the verdict, and returns an error unless the client passed.
func (f *clientFlags) report(w io.Writer, cases []conformance.Result) error {
	result := clientResult{Verdict: conformance.Verdict(cases), Seed: f.seed, Cases: cases}
	if f.asJSON {
		return cmp.Or(json.NewEncoder(w).Encode(result), verdictError(result.Verdict))
	}
	count := make(map[verdict.Verdict]int)
	for _, r := range cases {
		count[r.Verdict]++
		if r.Verdict == verdict.Violated || r.Verdict == verdict.Undecided {
			fmt.Fprint(w, cli.PrintableLines(fmt.Sprintf("\n%s: %s\n  %s (%s)\n  %s\n", r.Case, r.Detail,
				r.Rule, docs.At+"test/conformance/PROTOCOL.md", strings.Join(r.Exchange, "\n  "))))
		}
	}
	summary := fmt.Sprintf("%s: %d passed, %d violated, %d undecided, %d not supported", result.Verdict,
		count[verdict.Pass], count[verdict.Violated], count[verdict.Undecided], count[verdict.Unsupported])
	if n := count[verdict.NotApplicable]; n > 0 {
		summary += fmt.Sprintf(", %d not applicable", n)
	}
	_, err := fmt.Fprintf(w, "\n%s\n", summary)
	return cmp.Or(err, verdictError(result.Verdict))
}
