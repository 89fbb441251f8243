package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
)

// backendCount is the number of backends opened for --backend. Clients send some commands through
// two of them.
const backendCount = 3

type jepsenFlags struct {
	cli.Service
	load       workload.Load
	workload   string
	prefix     string
	out        string
	searchTime time.Duration
	asJSON     bool
	resource   string // address of the engine workload's resource; "" means in process
	first      int
	client     string // the command line of a client's driver
	only       string
	fake       bool
}

const jepsenHelp = `lockd-jepsen tests a running cluster or, with --client, a client library or your
own lock service.

By default, its clients contend for a few names, abandon locks, disappear, send
duplicate commands through two nodes, and let their sessions expire. It records
every call and response, and checks that the history is linearizable: that some
order of the calls yields these responses under docs/reference/guarantees.md. It also
checks each response against the log position that the service reports for it.

--workload engine is different: applications using the Go client take turns at a
resource. No two may consider their leases valid at the same time, and no write
may be lost.

These workloads inject no faults: kill or partition nodes while they run. With
--endpoints, some clients are pinned to one node; with --backend, it also tests
services without nodes. Its lock names start with --prefix. Any locks that it
leaves behind expire with their sessions, within twice --ttl.

It exits with 0 if the history is linearizable, and with 1 if it is not or the
search timed out. --out saves the history, as JSON lines and as EDN for Jepsen's
own checkers, and a visualization of any part that is not linearizable. Ctrl-C
ends the test early and checks the history so far.

--client tests a program instead, in any language. PROGRAM is a shell command
that wraps a lock client: it reads requests from stdin and writes responses to
stdout, one JSON object per line.

  > {"id":2,"op":"acquire","locks":[{"name":"a"}],"wait_ms":500}
  < {"id":2,"ok":true,"tokens":["281474976710668"]}

If PROGRAM describes a service, it is an adapter, and the suite tests that lock
service. It starts the servers, and injects pauses, crashes, packet loss, clock
jumps and disk faults, most of which need root. The exit code is 1 if a fault
breaks or stalls the lock. --ttl (here 2s) sets the pace, and --out keeps the
logs. docs/reference/jepsen-adapters.md shows how to write an adapter.

Otherwise PROGRAM drives a lockd client, which the suite tests against the rules
and cases of docs/reference/client-protocol.md. Each case starts it behind
proxies that delay responses, break connections and partition it, while a rival
competes for its locks. A failure names the rule and shows the exchange, and the
exit code is 1. Unless --endpoints is given, the suite starts a private cluster,
with the lockd that is next to this program or in PATH.

With --fake, PROGRAM drives its library's in-memory fake instead. No cluster is
used, the rival is a second client of the fake, and the cases that need a
network are reported as not applicable.

Flags can also be set in the environment, and connection settings in the client
configuration file, as for lockd.`

// newRoot returns the program's command, with its subcommands.
func newRoot() *cobra.Command {
	var f jepsenFlags
	command := &cobra.Command{
		Use:   "lockd-jepsen",
		Short: "Test a running cluster, a client library or any other lock service",
		Long:  jepsenHelp,
		Example: `  lockd-jepsen
  lockd-jepsen --endpoints 10.0.0.1:7600,10.0.0.2:7600 --workload rwlock --time 5m --out /tmp/history
  lockd-jepsen --json | jq .verdict
  sudo lockd-jepsen --client 'python3 adapter.py'
  lockd-jepsen --client 'ruby driver.rb' --only 'partition|pause'
  lockd-jepsen --client 'ruby driver.rb' --fake`,
		PersistentPreRunE: func(command *cobra.Command, _ []string) error {
			if err := cli.Configure(command.Flags()); err != nil {
				return err
			}
			cli.WatchCertificate(command)
			return nil
		},
		RunE: func(command *cobra.Command, _ []string) error {
			ctx := command.Context()
			stdout := command.OutOrStdout()
			stderr := command.ErrOrStderr()
			if command.Flags().Changed("client") {
				return cli.WithExitCode(f.runClient(ctx, command.Flags(), stdout, stderr))
			}
			if f.only != "" {
				return cli.Usagef("--only needs --client")
			}
			if f.fake {
				return cli.Usagef("--fake needs --client")
			}
			return cli.WithExitCode(f.run(ctx, stdout, stderr))
		},
	}
	flags := command.Flags()
	flags.SortFlags = false
	flags.StringVar(&f.workload, "workload", "mixed", "kind of calls: "+strings.Join(workload.Workloads(), ", "))
	flags.DurationVar(&f.load.Time, "time", 30*time.Second, "how long the clients run")
	flags.IntVar(&f.load.Clients, "clients", 8, "number of concurrent clients")
	flags.DurationVar(&f.load.TTL, "ttl", time.Second,
		"base session TTL; each session uses half to twice this, so keep it short; 2s for an adapter")
	flags.DurationVar(&f.load.Wait, "wait", 200*time.Millisecond, "how long acquires wait")
	flags.DurationVar(&f.load.Timeout, "timeout", 3*time.Second, "how long clients wait for a response")
	flags.Uint64Var(&f.load.Seed, "seed", 0, "random seed for the clients (default: random)")
	flags.StringVar(&f.prefix, "prefix", "", "prefix of the lock names (default: jepsen/ and a random string)")
	f.addCheckFlags(flags)
	flags.StringVar(&f.resource, "resource", "", "with --workload engine, use the resource at `ADDRESS`, which several "+
		"processes can share (see lockd-jepsen resource)")
	flags.IntVar(&f.first, "first-client", 1,
		"number of the first client; processes that share a resource need different numbers")
	flags.StringVar(&f.client, "client", "", "test the lock service or the lockd client that `PROGRAM` wraps")
	flags.StringVar(&f.only, "only", "", "with --client, run only the faults or cases whose names match `REGEX`")
	flags.BoolVar(&f.fake, "fake", false, "with --client, test the library's in-memory fake, without a cluster")
	for _, name := range []string{"client", "only", "fake"} {
		flags.Lookup(name).Annotations = map[string][]string{cli.TypedOnly: {}}
	}
	f.AddFlags(command)
	command.AddCommand(newJudge(), newResource(), cli.Version(), cli.Manual())
	return cli.Program(command)
}

// addCheckFlags adds the flags of all commands that check a history.
func (f *jepsenFlags) addCheckFlags(flags *pflag.FlagSet) {
	flags.StringVar(&f.out, "out", "",
		"write the history to `DIR`, and a visualization of any part that is not linearizable")
	flags.DurationVar(&f.searchTime, "search-time", 2*time.Minute,
		"time limit of the linearizability search, per group of names")
	flags.BoolVar(&f.asJSON, "json", false, "one JSON object")
}

func (f *jepsenFlags) check() error {
	if f.prefix == "" {
		f.prefix = "jepsen/" + strings.ToLower(rand.Text()[:8]) + "/"
	}
	f.load.Names = workload.Names(f.workload, f.prefix)
	if f.load.Names == nil && f.workload != workload.EngineName {
		return cli.Usagef("--workload %s: must be one of %s", f.workload, strings.Join(workload.Workloads(), ", "))
	}
	switch {
	case f.load.Clients < 1 || f.load.Clients > 1000:
		return cli.Usagef("--clients %d: must be 1 to 1000", f.load.Clients)
	case f.resource != "" && f.workload != workload.EngineName:
		return cli.Usagef("--resource needs --workload %s", workload.EngineName)
	case f.first < 1:
		return cli.Usagef("--first-client %d: must be at least 1", f.first)
	case f.load.Time <= 0 || f.load.Wait <= 0 || f.load.Timeout <= 0 || f.searchTime <= 0:
		return cli.Usagef("--time, --wait, --timeout and --search-time must each be longer than 0")
	}
	if err := cli.CheckTTL(f.load.TTL); err != nil {
		return err
	}
	if f.load.Seed == 0 {
		f.load.Seed = mathrand.Uint64N(1<<53) + 1 // fits in a JSON number
	}
	return nil
}

func (f *jepsenFlags) run(ctx context.Context, stdout, stderr io.Writer) error {
	if err := f.check(); err != nil {
		return err
	}
	if f.out != "" { // fail before there is a history to lose
		if err := os.MkdirAll(f.out, 0o700); err != nil {
			return cli.Usagef("--out: %w", err)
		}
	}
	if err := f.CheckReachable(ctx); err != nil {
		return err
	}
	ctx, received := cli.Interruptible(ctx)
	result, err := f.runWorkload(ctx, stderr)
	if err != nil {
		return err
	}
	if err := printJepsen(stdout, result, f.asJSON); err != nil {
		return err
	}
	if sig := received(); sig != nil && result.Verdict == jepsen.Pass {
		return cli.SignalError(sig, false)
	}
	if result.Verdict != jepsen.Pass {
		return cli.Error(cli.ExitFailure, errors.New("the cluster did not pass: "+string(result.Verdict)))
	}
	return nil
}

// runWorkload runs the workload and checks its history.
func (f *jepsenFlags) runWorkload(ctx context.Context, stderr io.Writer) (*jepsen.Result, error) {
	if f.workload == workload.EngineName {
		return f.engine(ctx, stderr)
	}
	close, err := f.openBackends(ctx)
	if err != nil {
		return nil, err
	}
	defer close()
	// Two TTLs' worth of calls per name is few enough for the linearizability search.
	f.load.RenameEvery = 2 * f.load.TTL
	record := history.NewRecorder()
	result := jepsen.RunLoad(ctx, &f.load, jepsen.LoadOptions{
		SearchTime: f.searchTime, Recorder: record, OnRecorded: f.progress(record, stderr),
	})
	if err := f.save(result); err != nil {
		return result, fmt.Errorf("--out: %w", err)
	}
	return result, nil
}

// openBackends opens one backend for all endpoints and one per endpoint. With --backend, it opens
// that URL backendCount times.
func (f *jepsenFlags) openBackends(ctx context.Context) (close func(), err error) {
	close = func() {
		for _, b := range f.load.Backends {
			b.Close()
		}
	}
	routes := [][]string{nil} // all endpoints
	for _, endpoint := range f.Endpoints() {
		routes = append(routes, []string{endpoint})
	}
	if f.Endpoints() == nil {
		routes = make([][]string, backendCount)
	}
	for _, endpoints := range routes {
		b, err := f.Open(ctx, endpoints...)
		if err != nil {
			close()
			return nil, err
		}
		f.load.Backends = append(f.load.Backends, b)
	}
	f.load.Pinned = min(len(routes)-1, f.load.Clients/2)
	return close, nil
}
