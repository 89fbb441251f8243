package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/plumbing/redisurl"
)

// backendCount is the number of backends opened for --backend. Clients send some commands through
// two of them.
const backendCount = 3

type testFlags struct {
	cli.Service
	checkFlags
	load     workload.Load
	workload string
	prefix   string
	resource string // address of the engine workload's resource; "" means in process
	first    int
}

func newTest() *cobra.Command {
	var f testFlags
	command := &cobra.Command{
		Use:   "test",
		Short: "Test a running cluster or a backend",
		Long: `  lockd-jepsen test --endpoints 10.0.0.1:7600,10.0.0.2:7600 --time 5m
  lockd-jepsen test --backend redis://localhost --workload mutex

test runs clients that contend for a few locks, send duplicate commands and
crash. It checks their history for what the backend promises, says what that
covers, and writes report.html. It injects no faults: kill or partition servers
while it runs, or cut a proxy, since it dials only the given addresses. Ctrl-C
checks the history so far. At the end, it removes its sessions and values.

--workload engine checks the Go client instead: no two applications may rely on
one lock at the same time, and the resource that it protects must lose no write.

` + exitCodesHelp + interruptedHelp,
		RunE: func(command *cobra.Command, _ []string) error {
			return exitCode(f.run(command.Context(), command.OutOrStdout(), command.ErrOrStderr()))
		},
	}
	flags := command.Flags()
	flags.SortFlags = false
	flags.StringVar(&f.workload, "workload", "mixed", "kind of calls: "+strings.Join(workload.Workloads(), ", "))
	flags.DurationVar(&f.load.Time, "time", 30*time.Second, "how long the clients run")
	flags.IntVar(&f.load.Clients, "clients", 8, "number of concurrent clients")
	flags.DurationVar(&f.load.TTL, "ttl", time.Second,
		"base session TTL; each session uses half to twice this, so keep it short")
	flags.DurationVar(&f.load.Wait, "wait", 200*time.Millisecond, "how long acquires wait")
	flags.DurationVar(&f.load.Timeout, "timeout", 3*time.Second, "how long clients wait for a response")
	flags.Uint64Var(&f.load.Seed, "seed", 0, "random seed for the clients (default: random)")
	flags.StringVar(&f.prefix, "prefix", "",
		"start of all lock names; a random part follows, except with --workload engine")
	f.addCheckFlags(flags)
	flags.StringVar(&f.resource, "resource", "", "with --workload engine, use the resource at `ADDRESS`, which several "+
		"processes can share (see lockd-jepsen resource)")
	flags.IntVar(&f.first, "first-client", 1,
		"number of the first client; processes that share a resource need different numbers")
	f.AddFlags(command)
	flags.Lookup("endpoints-only").Hidden = true // it is always on
	return command
}

func (f *testFlags) check() error {
	// A killed run leaves its values, so each needs new names. Engine processes must share theirs.
	if f.prefix == "" || f.workload != workload.EngineName {
		f.prefix += randomPrefix()
	}
	f.load.Seed = cmp.Or(f.load.Seed, randomSeed())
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
	return cli.CheckTTL(f.load.TTL)
}

func (f *testFlags) run(ctx context.Context, stdout, stderr io.Writer) error {
	if err := f.check(); err != nil {
		return err
	}
	if err := f.prepare(); err != nil {
		return err
	}
	f.UseEndpointsOnly() // or the clients would dial around a fault in a proxy
	if err := f.CheckReachable(ctx); err != nil {
		return err
	}
	ctx, received := cli.Interruptible(ctx)
	result, err := f.runWorkload(ctx, stderr)
	if err != nil {
		return err
	}
	result.Service, _, _ = strings.Cut(f.String(), "?") // reports get shared, and options can be secret
	if others := advertised(f.String()); others != "" {
		result.NotChecked = append(result.NotChecked, "faults in a proxy: the clients also dial "+others)
	}
	err = f.conclude(stdout, result)
	if sig := received(); sig != nil && err == nil {
		return cli.SignalError(sig, false)
	}
	return err
}

// runWorkload runs the workload and checks its history.
func (f *testFlags) runWorkload(ctx context.Context, stderr io.Writer) (*jepsen.Result, error) {
	if f.workload == workload.EngineName {
		return f.engine(ctx, stderr)
	}
	close, err := f.openBackends(ctx)
	if err != nil {
		return nil, err
	}
	defer close()
	f.load.RenameEvery = 2 * f.load.TTL
	record := history.NewRecorder()
	result := jepsen.RunLoad(ctx, &f.load, jepsen.LoadOptions{
		SearchTime: f.searchTime, Recorder: record, OnRecorded: f.progress(record, stderr),
	})
	if err := f.load.Clean(context.WithoutCancel(ctx)); err != nil {
		fmt.Fprintf(stderr, "lockd-jepsen: warning: sessions remain until they expire, and values can remain under %s: %v\n",
			f.prefix, err)
	}
	return result, nil
}

// advertised returns the addresses that a service's URL makes its clients dial although it does not
// list them, or "" if there are none.
func advertised(service string) string {
	_, options, _ := strings.Cut(service, "?")
	query, _ := url.ParseQuery(options) // opening the backend reports the error
	switch mode := redisurl.Mode(query.Get("mode")); {
	case mode == redisurl.Sentinel:
		return "the master that the sentinels name"
	case mode == redisurl.Cluster:
		return "the masters that the Redis Cluster names"
	case query.Get("endpoints-only") == "0" || query.Get("endpoints-only") == "false":
		return "the addresses that the nodes advertise"
	}
	return ""
}

// openBackends opens one backend for all endpoints and one per endpoint. With --backend, it opens
// that URL backendCount times.
func (f *testFlags) openBackends(ctx context.Context) (close func(), err error) {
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

// progress shows a progress line on a terminal.
func (f *testFlags) progress(record *history.Recorder, stderr io.Writer) (stop func()) {
	if f.asJSON {
		return func() {}
	}
	return cli.ShowProgress(context.Background(), stderr, func(ctx context.Context) {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				fmt.Fprintf(stderr, "\r%v of %v, %d operations ", time.Duration(record.Now()).Round(time.Second), f.load.Time,
					record.Len())
			case <-ctx.Done():
				fmt.Fprint(stderr, "\rjudging                                        \r")
				return
			}
		}
	})
}
