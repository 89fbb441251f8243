// Package bench implements "lockd bench", the command line of package loadgen.
package bench

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// openTimeout bounds the search for a node that has a leader.
const openTimeout = 30 * time.Second

type benchFlags struct {
	cli.Service
	clients   []int
	processes int
	plan      loadgen.Plan
	options   lockapi.Options
	asJSON    bool
	profile   string
	worker    bool // this process is a worker of another lockd bench
}

// Command returns the bench subcommand.
func Command() *cobra.Command {
	var f benchFlags
	command := &cobra.Command{
		Use:   "bench",
		Short: "Measure how fast locks are",
		Long: `bench acquires and releases locks as fast as it can, and reports cycles (an
acquire and its release) per second and their latencies. A client is a
goroutine that runs cycles back to back; the clients of a stream share a session
and a connection. Each client has its own lock. With --contended they all share
one, so cycles per second are handoffs per second. With --background-release, a
release returns before the service has confirmed it.

A cycle counts if its acquire and release both complete within --duration. P50
and P99 are accurate to 1%; measuring adds about 0.15 microseconds per cycle.
With --json, times are in milliseconds. GAP is the longest time in which no
cycle completed. FAIRNESS is the highest cycle count of any client divided by
the lowest.

bench also checks that fencing tokens increase and that no lock has two holders.
On a violation it exits with 1. Ctrl-C prints the results so far and exits with
130.`,
		Example: `  lockd bench
  lockd bench --clients 1,16,64,256,1024 --duration 5s --json
  lockd bench --contended --clients 16
  lockd bench --background-release --clients 1,64
  lockd bench --clients 1024 --processes 2     # when one process is too slow
  lockd bench --backend local:///dev/shm/locks --clients 1  # host-local`,
		RunE: func(command *cobra.Command, _ []string) error {
			if f.worker {
				return f.work(command)
			}
			return cli.WithExitCode(f.run(command.Context(), command.OutOrStdout(), command.ErrOrStderr()))
		},
	}
	flags := command.Flags()
	flags.SortFlags = false
	flags.IntSliceVar(&f.clients, "clients", []int{64}, "measure with `N,...` clients, one row each")
	flags.IntVar(&f.plan.Streams, "streams", 0,
		"sessions that the clients share, each with a connection (default: one per 512 clients)")
	flags.IntVar(&f.processes, "processes", 1, "number of processes to spread clients and streams over")
	flags.BoolVar(&f.plan.Contended, "contended", false, "all clients use the same lock")
	flags.BoolVar(&f.options.BackgroundRelease, "background-release", false, "do not wait for the response to a release")
	flags.DurationVar(&f.plan.Duration, "duration", 10*time.Second, "how long to measure")
	flags.DurationVar(&f.plan.Warmup, "warmup", time.Second, "how long to run before measuring")
	flags.StringVar(&f.plan.Prefix, "prefix", "", "prefix of the lock names (default: bench/ and a random string)")
	flags.BoolVar(&f.asJSON, "json", false, "one JSON object per row")
	flags.StringVar(&f.profile, "cpuprofile", "", "write a CPU profile of the clients to `FILE`; requires --processes 1")
	f.AddFlags(command)
	flags.BoolVar(&f.worker, "worker", false, "")
	_ = flags.MarkHidden("worker") // the flag exists
	return command
}

func (f *benchFlags) check() error {
	if f.plan.Prefix == "" {
		f.plan.Prefix = "bench/" + strings.ToLower(rand.Text()[:8]) + "/"
	}
	if len(f.clients) == 0 {
		return cli.Usagef("--clients: must have at least one number")
	}
	if f.profile != "" && f.processes > 1 {
		return cli.Usagef("--cpuprofile needs --processes 1, not %d", f.processes)
	}
	for _, n := range f.clients {
		p := f.plan
		p.Clients = n
		if err := p.Check(); err != nil {
			return cli.Usagef("%w", err)
		}
		if _, err := p.Split(f.processes); err != nil {
			return cli.Usagef("%w", err)
		}
	}
	return nil
}

// run measures and prints one row per --clients value.
func (f *benchFlags) run(ctx context.Context, stdout, stderr io.Writer) error {
	if err := f.check(); err != nil {
		return err
	}
	if err := f.CheckReachable(ctx); err != nil {
		return err
	}
	ctx, received := cli.Interruptible(ctx)
	stop, err := profileTo(f.profile)
	if err != nil {
		return err
	}
	defer stop()
	print := printRow
	if f.asJSON {
		print = func(w io.Writer, r loadgen.Summary) { _ = json.NewEncoder(w).Encode(r) }
	} else {
		printHeader(stdout)
	}
	for _, n := range f.clients {
		m, err := f.measure(ctx, n, stderr)
		if sig := received(); sig != nil && err != nil {
			return cli.SignalError(sig, false)
		}
		if err != nil {
			return err
		}
		row := m.Summary()
		print(stdout, row)
		if row.Errors > 0 && !f.asJSON {
			fmt.Fprintf(stderr, "lockd: %d errors; the first: %s\n", row.Errors, row.FirstError)
		}
		if m.Violation != "" {
			return cli.Error(cli.ExitFailure, fmt.Errorf("%s violates its guarantees: %s", f, m.Violation))
		}
		if sig := received(); sig != nil {
			return cli.SignalError(sig, false)
		}
	}
	return nil
}

func (f *benchFlags) measure(ctx context.Context, clients int, stderr io.Writer) (loadgen.Result, error) {
	p := f.plan
	p.Clients = clients
	defer progress(ctx, stderr, p)()
	if f.processes > 1 {
		return f.measureInProcesses(ctx, p, stderr)
	}
	within, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	b, err := loadgen.Open(within, p, f.dial(within))
	if err != nil {
		return loadgen.Result{}, err
	}
	return b.Run(ctx, time.Now())
}

func (f *benchFlags) dial(ctx context.Context) loadgen.Dial {
	return loadgen.BackendWith(f.options, func() (backend.Backend, error) { return f.Open(ctx) })
}

func profileTo(path string) (stop func(), err error) {
	if path == "" {
		return func() {}, nil
	}
	file, err := os.Create(path)
	if err != nil {
		return nil, cli.Usagef("--cpuprofile: %w", err)
	}
	if err := pprof.StartCPUProfile(file); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return func() {
		pprof.StopCPUProfile()
		_ = file.Close()
	}, nil
}
